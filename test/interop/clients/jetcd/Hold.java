import static java.nio.charset.StandardCharsets.UTF_8;

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.lease.LeaseKeepAliveResponse;
import io.etcd.jetcd.options.WatchOption;
import io.etcd.jetcd.support.Observers;
import java.io.File;

/** Holds a lease and a watch, with no retry logic of its own: `java Hold.java URLS CA USER PASSWORD PREFIX TTL`. */
public class Hold {
  public static void main(String[] args) throws Exception {
    var builder = Client.builder()
        .endpoints(args[0].split(","))
        .sslContext(tls -> tls.trustManager(new File(args[1])))
        .user(ByteSequence.from(args[2], UTF_8))
        .password(ByteSequence.from(args[3], UTF_8));

    // Two clients, because a refused watch logs in again, which would hide that the lease's token was lost.
    var leases = builder.build().getLeaseClient();
    long lease = leases.grant(Long.parseLong(args[5])).get().getID();
    leases.keepAlive(lease, Observers.<LeaseKeepAliveResponse>builder()
        .onNext(response -> System.out.println("renewed " + response.getID()))
        .onError(error -> System.out.println("lease error: " + error))
        .build());

    builder.build().getWatchClient().watch(
        ByteSequence.from(args[4], UTF_8),
        WatchOption.builder().isPrefix(true).build(),
        response -> response.getEvents().forEach(event -> System.out.println(event.getKeyValue().getKey())),
        (Throwable error) -> System.out.println("watch error: " + error));
    Thread.currentThread().join();
  }
}
