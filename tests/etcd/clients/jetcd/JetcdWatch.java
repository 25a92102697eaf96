import static java.nio.charset.StandardCharsets.UTF_8;

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;

/** Prints each new value of a key through jetcd. The arguments are the address, user, password and key. */
public final class JetcdWatch {
  public static void main(String[] arguments) throws InterruptedException {
    Client client = Client.builder()
        .endpoints("http://" + arguments[0])
        .user(ByteSequence.from(arguments[1], UTF_8))
        .password(ByteSequence.from(arguments[2], UTF_8))
        .build();
    client.getWatchClient().watch(
        ByteSequence.from(arguments[3], UTF_8),
        response -> response.getEvents().forEach(event ->
            System.out.println(event.getKeyValue().getValue().toString(UTF_8))),
        error -> System.err.println(error));
    Thread.currentThread().join();
  }
}
