import com.squareup.wire.schema.Location;
import com.squareup.wire.schema.ProtoType;
import com.squareup.wire.schema.internal.parser.MessageElement;
import com.squareup.wire.schema.internal.parser.ProtoParser;
import com.squareup.wire.schema.internal.parser.TypeElement;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.everit.json.schema.Schema;
import org.everit.json.schema.ValidationException;
import org.everit.json.schema.loader.SchemaLoader;
import org.json.JSONArray;
import org.json.JSONObject;

/** Reads a question from each line of one file, and writes the answers to another. Both are JSON. */
public final class FormatsOracle {
  private FormatsOracle() {}

  public static void main(String[] args) throws IOException {
    List<String> answers = new ArrayList<>();
    for (String line : Files.readAllLines(Path.of(args[0]))) {
      JSONObject question = new JSONObject(line);
      JSONObject answer = new JSONObject();
      String text = question.getString("Text");
      try {
        if (question.isNull("Values")) {
          JSONObject paths = new JSONObject();
          addPaths(ProtoParser.Companion.parse(Location.get(""), text).getTypes(), "", List.of(), paths);
          answer.put("Paths", paths);
        } else {
          answer.put("Valid", validate(text, question.getJSONArray("Values")));
        }
      } catch (RuntimeException e) {
        answer.put("Refusal", e.toString());
      }
      answers.add(answer.toString());
    }
    Files.write(Path.of(args[1]), answers);
  }

  /** Numbers the messages that Wire finds, which are those that Confluent's clients count. */
  private static void addPaths(List<TypeElement> types, String scope, List<Integer> parent, JSONObject paths) {
    int index = 0;
    for (TypeElement type : types) {
      if (type instanceof MessageElement) {
        // Confluent's printer makes this call for each field, which checks the key of a map.
        ((MessageElement) type).getFields().forEach(field -> ProtoType.get(field.getType()));
        List<Integer> path = new ArrayList<>(parent);
        path.add(index++);
        if (type.getOptions().stream().noneMatch(option -> option.getName().equals("map_entry"))) {
          paths.put(scope + type.getName(), path);
        }
        addPaths(type.getNestedTypes(), scope + type.getName() + ".", path, paths);
      }
    }
  }

  private static List<Boolean> validate(String text, JSONArray values) {
    Schema schema = SchemaLoader.builder()
        .draftV7Support()
        .schemaClient(url -> {
          throw new IllegalArgumentException("not fetched: " + url);
        })
        .schemaJson(new JSONObject(text))
        .build().load().build();
    List<Boolean> verdicts = new ArrayList<>();
    for (Object value : values) {
      try {
        schema.validate(value);
        verdicts.add(true);
      } catch (ValidationException e) {
        verdicts.add(false);
      } catch (ArithmeticException e) { // "multipleOf": 0 loads, but gives no verdict.
        verdicts.add(null);
      }
    }
    return verdicts;
  }
}
