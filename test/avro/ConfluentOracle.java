import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.IntStream;
import org.apache.avro.AvroRuntimeException;
import org.apache.avro.NameValidator;
import org.apache.avro.SchemaCompatibility;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.avro.AvroSchema;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.avro.AvroSchemaProvider;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.MockSchemaRegistryClient;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.rest.entities.Schema;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.rest.entities.SchemaReference;

/**
 * Reads a file with a pair of schemas on each line, and writes a file with what Confluent's Avro provider says
 * about each pair. Both hold JSON; confluent_test.go has the types.
 */
public class ConfluentOracle {
    private static final ObjectMapper JSON = new ObjectMapper();

    public static void main(String[] args) throws IOException {
        try (var in = Files.newBufferedReader(Path.of(args[0]));
                var out = new PrintWriter(Files.newBufferedWriter(Path.of(args[1])))) {
            for (String line = in.readLine(); line != null; line = in.readLine()) {
                out.println(judge(JSON.readTree(line)));
            }
        }
    }

    private static ObjectNode judge(JsonNode pair) {
        ObjectNode answer = JSON.createObjectNode();
        var schemas = answer.putArray("Schemas");
        AvroSchema first = parse(pair.get(0), schemas.addObject());
        AvroSchema second = parse(pair.get(1), schemas.addObject());
        if (first != null && second != null) {
            answer.put("Equal", equal(first.rawSchema(), second.rawSchema()));
            answer.put("EqualThroughout", equalThroughout(first.rawSchema(), second.rawSchema(), new HashSet<>()));
            answer.putArray("Reads")
                    .add(first.isBackwardCompatible(second).isEmpty())
                    .add(second.isBackwardCompatible(first).isEmpty());
            var newerFirst = parseWithNewer(pair.get(0));
            var newerSecond = parseWithNewer(pair.get(1));
            answer.putArray("NewerMissesType")
                    .add(newerMissesType(newerFirst, newerSecond))
                    .add(newerMissesType(newerSecond, newerFirst));
        }
        return answer;
    }

    /** Parses a new schema with the provider's default settings. It has at most one reference. */
    private static AvroSchema parse(JsonNode source, ObjectNode answer) {
        String text = source.get("Text").asText();
        String imported = source.at("/Imports/0/Text").textValue();
        List<SchemaReference> references = imported == null
                ? List.of()
                : List.of(new SchemaReference(source.at("/Imports/0/Name").asText(), "imported", 1));
        var fetcher = new MockSchemaRegistryClient() {
            @Override
            public Schema getByVersion(String subject, int version, boolean deleted) {
                return new Schema(subject, version, 1, "AVRO", List.of(), imported);
            }
        };
        var provider = new AvroSchemaProvider();
        provider.configure(Map.of(AvroSchemaProvider.SCHEMA_VERSION_FETCHER_CONFIG, fetcher));
        try {
            var request = new Schema("subject", 1, 2, "AVRO", references, text);
            var schema = (AvroSchema) provider.parseSchemaOrElseThrow(request, true, false);
            answer.put("Stored", schema.canonicalString());
            answer.put("Normalized", normalized(schema));
            return schema;
        } catch (RuntimeException e) {
            answer.put("Refusal", String.valueOf(e.getCause() == null ? e : e.getCause()));
            answer.put("NewerAccepts", parseWithNewer(source) != null);
            return null;
        }
    }

    private static String normalized(AvroSchema schema) {
        try {
            return schema.normalize().canonicalString();
        } catch (RuntimeException e) {
            return "";
        }
    }

    /** Asks Avro 1.12 as Confluent's 8.3 does with validateNewSchemas=false. */
    private static org.apache.avro.Schema parseWithNewer(JsonNode source) {
        String imported = source.at("/Imports/0/Text").textValue();
        var parser = new org.apache.avro.Schema.Parser(NameValidator.NO_VALIDATION).setValidateDefaults(false);
        try {
            if (imported != null) {
                parser.parse(imported);
            }
            return parser.parse(source.get("Text").asText());
        } catch (RuntimeException e) {
            return null;
        }
    }

    /** Whether Avro 1.12 finds no type of the reader for one of the writer's. */
    private static boolean newerMissesType(org.apache.avro.Schema reader, org.apache.avro.Schema writer) {
        if (reader == null || writer == null) {
            return false;
        }
        try {
            return SchemaCompatibility.checkReaderWriterCompatibility(reader, writer)
                    .getResult().getIncompatibilities().stream()
                    .anyMatch(i -> Set.of("NAME_MISMATCH", "MISSING_UNION_BRANCH").contains(i.getType().name()));
        } catch (AvroRuntimeException e) {
            return false; // A field's aliases are ambiguous.
        }
    }

    private static boolean equal(
            org.apache.flink.avro.shaded.org.apache.avro.Schema a,
            org.apache.flink.avro.shaded.org.apache.avro.Schema b) {
        return new AvroSchema(a).equals(new AvroSchema(b));
    }

    /**
     * Asks the provider about each nested type too. Its 7.5.3 overlooks aliases, documentation and an enum's
     * default inside an array or a map, which later releases correct.
     */
    private static boolean equalThroughout(
            org.apache.flink.avro.shaded.org.apache.avro.Schema a,
            org.apache.flink.avro.shaded.org.apache.avro.Schema b,
            Set<String> seen) {
        return equal(a, b) && switch (a.getType()) {
            case ARRAY -> equalThroughout(a.getElementType(), b.getElementType(), seen);
            case MAP -> equalThroughout(a.getValueType(), b.getValueType(), seen);
            case UNION -> IntStream.range(0, a.getTypes().size())
                    .allMatch(i -> equalThroughout(a.getTypes().get(i), b.getTypes().get(i), seen));
            case RECORD -> !seen.add(a.getFullName()) || a.getFields().stream()
                    .allMatch(f -> equalThroughout(f.schema(), b.getField(f.name()).schema(), seen));
            default -> true;
        };
    }
}
