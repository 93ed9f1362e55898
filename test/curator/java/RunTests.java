import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/** Runs JUnit tests, and prints "= OUTCOME METHOD" for each. ARGS: CLASS or CLASS#METHOD, one or more. */
public final class RunTests implements TestExecutionListener {
    public static void main(String[] args) {
        LauncherDiscoveryRequestBuilder request = LauncherDiscoveryRequestBuilder.request();
        for (String name : args) {
            request.selectors(name.contains("#") ? DiscoverySelectors.selectMethod(name) : DiscoverySelectors.selectClass(name));
        }
        LauncherFactory.create().execute(request.build(), new RunTests());
        System.exit(0); // Some tests leave threads behind.
    }

    @Override
    public void executionSkipped(TestIdentifier test, String reason) {
        report("DISABLED", test);
    }

    @Override
    public void executionFinished(TestIdentifier test, TestExecutionResult result) {
        result.getThrowable().ifPresent(cause -> cause.printStackTrace(System.out));
        if (test.isTest() || result.getStatus() != TestExecutionResult.Status.SUCCESSFUL) {
            report(result.getStatus().name(), test);
        }
    }

    private static void report(String outcome, TestIdentifier test) {
        String name = test.getSource().orElse(null) instanceof MethodSource method ? method.getMethodName() : test.getDisplayName();
        System.out.println("\n= " + outcome + " " + name);
    }
}
