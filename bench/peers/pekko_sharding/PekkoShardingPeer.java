import com.typesafe.config.ConfigFactory;
import java.io.BufferedReader;
import java.io.FileReader;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.LongAdder;
import java.util.stream.IntStream;
import org.apache.pekko.actor.ActorRef;
import org.apache.pekko.actor.ActorSystem;
import org.apache.pekko.actor.AddressFromURIString;
import org.apache.pekko.actor.Props;
import org.apache.pekko.actor.UntypedAbstractActor;
import org.apache.pekko.cluster.Cluster;
import org.apache.pekko.cluster.sharding.ClusterSharding;
import org.apache.pekko.cluster.sharding.ClusterShardingSettings;
import org.apache.pekko.cluster.sharding.ShardRegion;
import org.apache.pekko.pattern.Patterns;
import org.apache.pekko.serialization.ByteBufferSerializer;
import org.apache.pekko.serialization.SerializerWithStringManifest;
import org.apache.pekko.util.Timeout;
import scala.concurrent.ExecutionContext;

/**
 * One node of Pekko Cluster Sharding for `troupe-bench virtual`: PekkoShardingPeer THREADS FIFO [SEED]. The workload and
 * the commands are described in bench/actors/virtual_benchmark.h.
 *
 * It is written for speed: the classic API needs no actor reference inside the message, the serializer writes directly
 * into Artery's buffers, and a caller's next ask starts on the thread that completes the last one.
 */
public final class PekkoShardingPeer {
  static final int SHARDS = 64;
  static final String[] ENTITY_IDS = IntStream.range(0, 10_000).mapToObj(String::valueOf).toArray(String[]::new);
  static final byte[] PAYLOAD = "x".repeat(100).getBytes();
  /** As in Troupe by default. */
  static final Timeout TIMEOUT = new Timeout(5, TimeUnit.SECONDS);
  /** The first asks wait for the shards to be allocated, and for the JVM to load its classes. */
  static final Timeout FIRST_TIMEOUT = new Timeout(90, TimeUnit.SECONDS);
  static final ExecutionContext SAME_THREAD = ExecutionContext.parasitic$.MODULE$;

  static final String CONFIG = """
      pekko { loglevel = OFF, stdout-loglevel = OFF, log-dead-letters = off, coordinated-shutdown.run-by-jvm-shutdown-hook = off }
      pekko.actor {
        provider = cluster
        serializers.echo = "PekkoShardingPeer$EchoSerializer"
        serialization-bindings { "PekkoShardingPeer$Echo" = echo }
        default-dispatcher.throughput = 100
        default-dispatcher.fork-join-executor { parallelism-min = THREADS, parallelism-max = THREADS }
        internal-dispatcher.throughput = 100
        internal-dispatcher.fork-join-executor { parallelism-min = THREADS, parallelism-max = THREADS }
      }
      pekko.remote.artery.canonical { hostname = "127.0.0.1", port = 0 }
      pekko.remote.default-remote-dispatcher.fork-join-executor { parallelism-min = THREADS, parallelism-max = THREADS }
      pekko.cluster { min-nr-of-members = 3, jmx.enabled = off, failure-detector.acceptable-heartbeat-pause = 60s }
      """;

  public record Echo(int entity, byte[] payload) {}

  public static final class EchoSerializer extends SerializerWithStringManifest implements ByteBufferSerializer {
    @Override
    public int identifier() {
      return 7101;
    }

    @Override
    public String manifest(Object message) {
      return "";
    }

    @Override
    public void toBinary(Object message, ByteBuffer buffer) {
      buffer.putInt(((Echo) message).entity).put(((Echo) message).payload);
    }

    @Override
    public Object fromBinary(ByteBuffer buffer, String manifest) {
      Echo echo = new Echo(buffer.getInt(), new byte[buffer.remaining()]);
      buffer.get(echo.payload);
      return echo;
    }

    @Override
    public byte[] toBinary(Object message) {
      ByteBuffer buffer = ByteBuffer.allocate(Integer.BYTES + ((Echo) message).payload.length);
      toBinary(message, buffer);
      return buffer.array();
    }

    @Override
    public Object fromBinary(byte[] bytes, String manifest) {
      return fromBinary(ByteBuffer.wrap(bytes), manifest);
    }
  }

  static final class Entity extends UntypedAbstractActor {
    @Override
    public void onReceive(Object echo) {
      getSender().tell(echo, ActorRef.noSender());
    }
  }

  static final class Extractor extends ShardRegion.HashCodeMessageExtractor {
    Extractor() {
      super(SHARDS);
    }

    @Override
    public String entityId(Object message) {
      return ENTITY_IDS[((Echo) message).entity];
    }
  }

  record Callers(ActorRef region, Timeout timeout, long end, LongAdder asks, CountDownLatch done) {
    void ask() {
      Echo echo = new Echo(ThreadLocalRandom.current().nextInt(ENTITY_IDS.length), PAYLOAD);
      Patterns.ask(region, echo, timeout).onComplete(reply -> {
        if (reply.isFailure() || !Arrays.equals(((Echo) reply.get()).payload, PAYLOAD)) {
          System.err.println("an ask failed: " + reply);
          Runtime.getRuntime().halt(1);
        }
        asks.increment();
        if (System.nanoTime() - end < 0) {
          ask();
        } else {
          done.countDown();
        }
        return null;
      }, SAME_THREAD);
    }
  }

  static double asksPerSecond(ActorRef region, Timeout timeout, double seconds, int count) throws InterruptedException {
    long begin = System.nanoTime();
    Callers callers = new Callers(region, timeout, begin + (long) (1e9 * seconds), new LongAdder(), new CountDownLatch(count));
    for (int i = 0; i < count; ++i) callers.ask();
    callers.done.await();
    return callers.asks.sum() * 1e9 / (System.nanoTime() - begin);
  }

  public static void main(String[] arguments) throws Exception {
    ActorSystem system = ActorSystem.create(
        "peer", ConfigFactory.parseString(CONFIG.replace("THREADS", arguments[0])).withFallback(ConfigFactory.load()));
    Cluster cluster = Cluster.get(system);
    cluster.join(arguments.length > 2 ? AddressFromURIString.parse(arguments[2]) : cluster.selfAddress());
    ActorRef region = ClusterSharding.get(system).start(
        "echo", Props.create(Entity.class, Entity::new), ClusterShardingSettings.create(system), new Extractor());
    System.out.println("address " + cluster.selfAddress());
    BufferedReader commands = new BufferedReader(new FileReader(arguments[1]));
    Timeout timeout = FIRST_TIMEOUT;
    for (String command; (command = commands.readLine()) != null; timeout = TIMEOUT) {
      String[] words = command.split(" ");
      System.out.println(
          "asks_per_s " + asksPerSecond(region, timeout, Double.parseDouble(words[0]), Integer.parseInt(words[1])));
    }
    Runtime.getRuntime().halt(0);
  }
}
