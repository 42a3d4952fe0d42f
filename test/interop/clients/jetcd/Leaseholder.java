import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.SECONDS;

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.lease.LeaseKeepAliveResponse;
import io.etcd.jetcd.support.Observers;
import java.io.File;
import java.util.concurrent.CompletableFuture;

/** The application of cases/degraded_clients.ts: `java Leaseholder.java URLS MEMBER_ID TTL CERTIFICATES`. */
public class Leaseholder {
  public static void main(String[] args) throws Exception {
    var kv = holdLease(args[0], Long.parseUnsignedLong(args[1]), Long.parseLong(args[2]), args[3]).getKVClient();
    for (; ; Thread.sleep(100)) {
      try {
        kv.put(ByteSequence.from("jetcd", UTF_8), ByteSequence.EMPTY).get(20, SECONDS);
        System.out.println("served " + System.currentTimeMillis());
      } catch (Exception error) {
        System.out.println("failed " + System.currentTimeMillis() + " " + error);
      }
    }
  }

  /** A client chooses the member of its keep-alive stream, so clients are created until one has chosen `member`. */
  static Client holdLease(String urls, long member, long ttl, String folder) throws Exception {
    while (true) {
      var builder = Client.builder().endpoints(urls.split(","));
      if (urls.startsWith("https")) {
        builder.sslContext(tls -> tls.trustManager(new File(folder, "ca.crt"))
            .keyManager(new File(folder, "client.crt"), new File(folder, "client.key")));
      }
      var client = builder.build();
      long lease = client.getLeaseClient().grant(ttl).get().getID();
      var renewal = new CompletableFuture<LeaseKeepAliveResponse>();
      var keepAlive = client.getLeaseClient().keepAlive(lease, Observers.<LeaseKeepAliveResponse>builder()
          .onNext(renewal::complete)
          .onError(error -> System.out.println("lease error: " + error))
          .build());
      if (renewal.get().getHeader().getMemberId() == member) {
        System.out.println("lease " + lease);
        return client;
      }
      keepAlive.close();
      client.close();
    }
  }
}
