import com.datastax.oss.driver.api.core.CqlSession;
import com.datastax.oss.driver.api.core.config.DefaultDriverOption;
import com.datastax.oss.driver.api.core.config.DriverConfigLoader;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.TreeSet;

/** EveryPod HOST TRUSTSTORE: prints the nodes that answer a driver which verifies host names, as it does by default. */
public class EveryPod {
    public static void main(String[] arguments) {
        var slow = Duration.ofSeconds(30);
        var options = DriverConfigLoader.programmaticBuilder()
                .withString(DefaultDriverOption.SSL_ENGINE_FACTORY_CLASS, "DefaultSslEngineFactory")
                .withString(DefaultDriverOption.SSL_TRUSTSTORE_PATH, arguments[1])
                .withString(DefaultDriverOption.SSL_TRUSTSTORE_PASSWORD, "changeit")
                .withString(DefaultDriverOption.LOAD_BALANCING_POLICY_CLASS, "DcInferringLoadBalancingPolicy")
                .withDuration(DefaultDriverOption.CONNECTION_INIT_QUERY_TIMEOUT, slow)
                .withDuration(DefaultDriverOption.REQUEST_TIMEOUT, slow);
        try (var session = CqlSession.builder().withConfigLoader(options.build()).withAuthCredentials("cassandra", "cassandra")
                .addContactPoint(new InetSocketAddress(arguments[0], 9042)).build()) {
            var answered = new TreeSet<String>();
            for (int i = 0; i < 60; ++i) {
                var node = session.execute("SELECT * FROM system_schema.keyspaces").getExecutionInfo().getCoordinator();
                answered.add(node.getBroadcastRpcAddress().orElseThrow().getAddress().getHostAddress());
            }
            answered.forEach(System.out::println);
        }
    }
}
