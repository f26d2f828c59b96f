import java.util.TreeMap;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.server.config.DynamicBrokerConfig;
import org.apache.kafka.server.config.DynamicConfig;

/** Prints the broker settings that Kafka can change at runtime: name, type and default, separated by tabs. */
public final class DynamicSettings {
    public static void main(String[] args) {
        var keys = DynamicConfig.Broker.configKeys();
        new TreeMap<>(DynamicBrokerConfig.dynamicConfigUpdateModes()).forEach((name, mode) -> {
            var key = keys.get(name);
            String value = key.defaultValue == null ? "" : ConfigDef.convertToString(key.defaultValue, key.type);
            System.out.println(name + "\t" + key.type + "\t" + value);
        });
    }
}
