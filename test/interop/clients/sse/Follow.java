import java.net.URI;
import java.time.Duration;
import java.util.Objects;
import org.springframework.core.ParameterizedTypeReference;
import org.springframework.http.codec.ServerSentEvent;
import org.springframework.web.reactive.function.client.WebClient;
import reactor.core.publisher.Flux;
import reactor.util.retry.Retry;

/** Follows a watch with Spring's WebClient, and prints each event's name and data. Arguments: URL [EVENT_SIZE_MAX] */
class Follow {
  static volatile String position = "";

  public static void main(String[] args) {
    var builder = WebClient.builder();
    if (args.length > 1) builder.codecs(codecs -> codecs.defaultCodecs().maxInMemorySize(Integer.parseInt(args[1])));
    var client = builder.build();
    var type = new ParameterizedTypeReference<ServerSentEvent<String>>() {};
    var pause = Duration.ofSeconds(1);
    Flux.defer(() -> client.get().uri(URI.create(args[0])).header("Last-Event-ID", position).retrieve().bodyToFlux(type))
        .doOnNext(event -> {
          System.out.println("event:" + Objects.toString(event.event(), "") + " " + Objects.toString(event.data(), ""));
          if (event.id() != null) position = event.id();
        })
        .doOnError(System.out::println)
        .retryWhen(Retry.fixedDelay(Long.MAX_VALUE, pause))
        .repeatWhen(ends -> ends.delayElements(pause))
        .blockLast();
  }
}
