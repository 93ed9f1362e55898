import java.io.IOException;
import java.io.PrintWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import org.apache.avro.AvroRuntimeException;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;

/**
 * Reads a file with two schemas on each line, and writes a file with four answers on each: the two
 * canonical texts, whether the first schema reads the second, and the reverse. Tabs separate them.
 */
public class Oracle {
    public static void main(String[] args) throws IOException {
        try (var in = Files.newBufferedReader(Path.of(args[0]));
                var out = new PrintWriter(Files.newBufferedWriter(Path.of(args[1])))) {
            in.lines().forEach(line -> {
                String[] texts = line.split("\t");
                Schema first = parse(texts[0], out);
                Schema second = parse(texts[1], out);
                out.println(verdict(first, second) + "\t" + verdict(second, first));
            });
        }
    }

    private static Schema parse(String text, PrintWriter out) {
        try {
            Schema schema = new Schema.Parser().parse(text);
            out.print(schema + "\t");
            return schema;
        } catch (RuntimeException e) {
            out.print("INVALID: " + e.toString().replaceAll("\\s", " ") + "\t");
            return null;
        }
    }

    private static String verdict(Schema reader, Schema writer) {
        if (reader == null || writer == null) {
            return "NONE";
        }
        try {
            return SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getType().name();
        } catch (AvroRuntimeException e) {
            if (!e.getMessage().contains("matches multiple fields")) {
                throw e;
            }
            return "INCOMPATIBLE: an alias is ambiguous";
        }
    }
}
