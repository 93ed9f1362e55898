// Patterns rewrites internal/security/javaregex/testdata/patterns.txt, from standard input to standard output. Each line has
// four fields between tabs: a pattern, a text, whether the pattern matches the text, and how it splits the text.
import java.util.Scanner;
import java.util.regex.PatternSyntaxException;

public class Patterns {
    public static void main(String[] args) {
        for (Scanner in = new Scanner(System.in); in.hasNextLine(); ) {
            String[] f = in.nextLine().split("\t", -1);
            String result;
            try {
                result = f[1].matches(f[0]) + "\t[" + String.join("/", f[1].split(f[0])) + "]";
            } catch (PatternSyntaxException e) {
                result = "invalid";
            }
            System.out.println(f[0] + "\t" + f[1] + "\t" + result);
        }
    }
}
