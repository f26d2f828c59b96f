import java.net.InetSocketAddress;
import java.util.Map;
import org.apache.hadoop.conf.Configuration;
import org.apache.iceberg.CatalogUtil;
import org.apache.iceberg.rest.RESTCatalogAdapter;
import org.apache.iceberg.rest.RESTCatalogServlet;
import org.eclipse.jetty.ee10.servlet.ServletContextHandler;
import org.eclipse.jetty.ee10.servlet.ServletHolder;
import org.eclipse.jetty.server.Server;

/** Runs Apache Iceberg's REST server on loopback, because its own launcher binds all interfaces. Arguments: PORT DIRECTORY. */
public class LoopbackCatalog {
  public static void main(String[] arguments) throws Exception {
    var settings = Map.of("type", "jdbc", "uri", "jdbc:sqlite:" + arguments[1] + "/catalogue.db", "clients", "1",
        "warehouse", "file://" + arguments[1] + "/warehouse", "jdbc.strict-mode", "true", "jdbc.schema-version", "V1");
    var catalog = CatalogUtil.buildIcebergCatalog("tests", settings, new Configuration());
    var handler = new ServletContextHandler();
    handler.addServlet(new ServletHolder(new RESTCatalogServlet(new RESTCatalogAdapter(catalog))), "/*");
    var server = new Server(new InetSocketAddress("127.0.0.1", Integer.parseInt(arguments[0])));
    server.setHandler(handler);
    server.start();
  }
}
