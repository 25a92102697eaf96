import com.typesafe.config.Config;
import com.typesafe.config.ConfigFactory;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.DispatcherSelector;
import org.apache.pekko.actor.typed.MailboxSelector;
import org.apache.pekko.actor.typed.Props;
import org.apache.pekko.actor.typed.SpawnProtocol;
import org.apache.pekko.actor.typed.javadsl.AskPattern;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.scaladsl.AskPattern.Askable;
import org.apache.pekko.util.Timeout;
import scala.concurrent.Await;
import scala.reflect.ClassTag;
import scala.reflect.ClassTag$;

/**
 * The programs of the actor benchmark in Pekko, typed, for `troupe-bench actors`: PekkoPeer THREADS SECONDS PROGRAM...
 * Prints one line "PROGRAM VALUE" for each; the units are those of the figures of the same names.
 *
 * They are written as one writes for speed there: a turn may handle 100 messages, messages without fields are made
 * once, and asks go through the Scala API, since those of the Java API take a detour through the common pool. A bounded
 * mailbox blocks the thread of the sender, so the counter and its senders have threads of their own there.
 */
public final class PekkoPeer {
  /** The number of operations between two looks at the clock. */
  static final int CHUNK = 100_000;
  /** The deadline of an ask, as it is in Troupe by default. */
  static final Duration DEADLINE = Duration.ofSeconds(5);
  static final Timeout TIMEOUT = Timeout.create(DEADLINE);
  static final ClassTag<Answer> ANSWER = ClassTag$.MODULE$.apply(Answer.class);

  // A ball that goes around as often as it says.
  interface Play {}
  record Next(ActorRef<Play> player) implements Play {}
  record Ball(long hops, CountDownLatch done) implements Play {}

  static final class Player {
    private ActorRef<Play> next;

    Behavior<Play> handle(Play message) {
      if (message instanceof Ball ball) {
        if (ball.hops == 1) {
          ball.done.countDown();
        } else {
          next.tell(new Ball(ball.hops - 1, ball.done));
        }
      } else {
        next = ((Next) message).player;
      }
      return Behaviors.same();
    }
  }

  // Senders that count up a counter.
  interface Add {}
  enum Count implements Add { ONE }
  record Total(ActorRef<Long> asker) implements Add {}

  static final class Counter {
    private long total = 0;

    Behavior<Add> handle(Add message) {
      if (message == Count.ONE) {
        ++total;
      } else {
        ((Total) message).asker.tell(total);
      }
      return Behaviors.same();
    }
  }

  interface Sending {}
  record SendMany(long messages, CountDownLatch done) implements Sending {}
  record Handled(long total) implements Sending {}

  static Behavior<Sending> sender(ActorRef<Add> counter) {
    return Behaviors.setup(context -> {
      ActorRef<Long> handled = context.messageAdapter(Long.class, Handled::new);
      CountDownLatch[] done = {null};
      return Behaviors.receiveMessage(message -> {
        if (message instanceof SendMany send) {
          done[0] = send.done;
          for (long i = 0; i < send.messages; ++i) counter.tell(Count.ONE);
          // The answer comes after all messages that this actor has sent.
          counter.tell(new Total(handled));
        } else {
          done[0].countDown();
        }
        return Behaviors.same();
      });
    });
  }

  // Actors that live for one message.
  static final AtomicLong ended = new AtomicLong();
  enum Die { NOW }
  static final Behavior<Die> MAYFLY = Behaviors.receiveMessage(message -> {
    ended.incrementAndGet();
    return Behaviors.stopped();
  });
  record Breed(long lives, CountDownLatch done) {}

  static Behavior<Breed> breeder() {
    final int mostAlive = 1000;
    long[] spawned = {0};
    return Behaviors.receive((context, breed) -> {
      long alive = spawned[0] - ended.get();
      if (breed.lives == 0 && alive == 0) {
        breed.done.countDown();
        return Behaviors.same();
      }
      long left = breed.lives;
      for (int i = 0; i < 10 && left > 0 && alive < mostAlive; ++i) {
        context.spawnAnonymous(MAYFLY).tell(Die.NOW);
        ++spawned[0];
        --left;
      }
      context.getSelf().tell(left == breed.lives ? breed : new Breed(left, breed.done));
      return Behaviors.same();
    });
  }

  // Actors that wait.
  static final AtomicLong woken = new AtomicLong();
  enum Wake { NOW }

  static final class Sleeper {
    private long number = 0;

    Behavior<Wake> handle(Wake wake) {
      number = woken.incrementAndGet();
      return Behaviors.same();
    }
  }

  record Raise(int sleepers, CountDownLatch done) {}

  static Behavior<Raise> nursery() {
    return Behaviors.receive((context, raise) -> {
      for (int i = 0; i < raise.sleepers; ++i) {
        Sleeper sleeper = new Sleeper();
        context.spawnAnonymous(Behaviors.receiveMessage(sleeper::handle)).tell(Wake.NOW);
      }
      raise.done.countDown();
      return Behaviors.same();
    });
  }

  // Questions.
  record Question(long number, ActorRef<Answer> asker) {}
  record Answer(long number) {}

  static Behavior<Question> oracle() {
    return Behaviors.receiveMessage(question -> {
      question.asker.tell(new Answer(question.number));
      return Behaviors.same();
    });
  }

  interface Asking {}
  record Interview(long questions, CountDownLatch done) implements Asking {}
  record Answered(Answer answer) implements Asking {}

  static Behavior<Asking> asker(ActorRef<Question> oracle) {
    long[] left = {0};
    CountDownLatch[] done = {null};
    return Behaviors.receive((context, message) -> {
      if (message instanceof Interview interview) {
        left[0] = interview.questions;
        done[0] = interview.done;
      } else {
        check(((Answered) message).answer.number, left[0]);
        if (--left[0] == 0) {
          done[0].countDown();
          return Behaviors.same();
        }
      }
      context.asScala().<Question, Answer>ask(
          oracle, self -> new Question(left[0], self), result -> new Answered(result.get()), TIMEOUT, ANSWER);
      return Behaviors.same();
    });
  }

  final ActorSystem<SpawnProtocol.Command> system;
  final double seconds;

  PekkoPeer(int threads, double seconds) {
    Config config = ConfigFactory.parseString("""
        pekko { loglevel = OFF, stdout-loglevel = OFF, log-dead-letters = off, jvm-shutdown-hooks = off }
        pekko.actor.default-dispatcher { type = Dispatcher, executor = fork-join-executor, throughput = 100 }
        pekko.actor.default-dispatcher.fork-join-executor { parallelism-min = THREADS, parallelism-max = THREADS }
        counter { type = Dispatcher, executor = thread-pool-executor, throughput = 1000 }
        counter.thread-pool-executor.fixed-pool-size = 1
        senders { type = Dispatcher, executor = thread-pool-executor, throughput = 1000 }
        senders.thread-pool-executor.fixed-pool-size = 8
        bounded { mailbox-type = org.apache.pekko.dispatch.BoundedMailbox, mailbox-capacity = 1024 }
        bounded.mailbox-push-timeout-time = 60s
        """.replace("THREADS", "" + threads));
    system = ActorSystem.create(SpawnProtocol.create(), "peer", config.withFallback(ConfigFactory.load()));
    this.seconds = seconds;
  }

  <M, A> A ask(ActorRef<M> actor, org.apache.pekko.japi.function.Function<ActorRef<A>, M> message) throws Exception {
    return AskPattern.ask(actor, message, DEADLINE, system.scheduler()).toCompletableFuture().get();
  }

  <T> ActorRef<T> spawn(Behavior<T> behavior, Props props) throws Exception {
    return this.<SpawnProtocol.Command, ActorRef<T>>ask(
        system, replyTo -> new SpawnProtocol.Spawn<>(behavior, "", props, replyTo));
  }

  <T> ActorRef<T> spawn(Behavior<T> behavior) throws Exception {
    return spawn(behavior, Props.empty());
  }

  interface Chunk {
    void run() throws Exception;
  }

  /** Returns the seconds of one operation, of which a chunk does so many. */
  double timeEach(long operations, Chunk chunk) throws Exception {
    // The compilers in the background are done with a program after less than that.
    final double warmUpSeconds = 3;
    long begin = System.nanoTime();
    while (System.nanoTime() - begin < 1e9 * warmUpSeconds) chunk.run();
    begin = System.nanoTime();
    long count = 0;
    double took = 0;
    while (took < seconds) {
      chunk.run();
      count += operations;
      took = (System.nanoTime() - begin) / 1e9;
    }
    return took / count;
  }

  /** Lets `start` begin something that reports an end so many times, and waits for that. */
  static void await(int ends, Consumer<CountDownLatch> start) throws Exception {
    CountDownLatch done = new CountDownLatch(ends);
    start.accept(done);
    done.await();
  }

  static void check(long is, long expected) {
    if (is != expected) throw new AssertionError(is + " in place of " + expected);
  }

  double perHop(int players) throws Exception {
    List<ActorRef<Play>> ring = new ArrayList<>();
    for (int i = 0; i < players; ++i) {
      Player player = new Player();
      ring.add(spawn(Behaviors.receiveMessage(player::handle)));
    }
    for (int i = 0; i < players; ++i) ring.get(i).tell(new Next(ring.get((i + 1) % players)));
    return timeEach(CHUNK, () -> await(1, done -> ring.get(0).tell(new Ball(CHUNK, done))));
  }

  double perCount(int senders, boolean bounded) throws Exception {
    Props ofCounter = DispatcherSelector.fromConfig("counter").withNext(MailboxSelector.fromConfig("bounded"));
    Props ofSenders = DispatcherSelector.fromConfig("senders");
    ActorRef<Add> counter = spawn(Behaviors.receiveMessage(new Counter()::handle), bounded ? ofCounter : Props.empty());
    List<ActorRef<Sending>> all = new ArrayList<>();
    for (int i = 0; i < senders; ++i) all.add(spawn(sender(counter), bounded ? ofSenders : Props.empty()));
    long[] sent = {0};
    double each = timeEach(CHUNK, () -> {
      await(senders, done -> all.forEach(sender -> sender.tell(new SendMany(CHUNK / senders, done))));
      sent[0] += CHUNK;
    });
    check(ask(counter, Total::new), sent[0]);
    return each;
  }

  double perLife() throws Exception {
    ActorRef<Breed> breeder = spawn(breeder());
    return timeEach(CHUNK, () -> await(1, done -> breeder.tell(new Breed(CHUNK, done))));
  }

  static double liveBytes() throws Exception {
    for (int i = 0; i < 3; ++i) {
      System.gc();
      Thread.sleep(100);
    }
    return Runtime.getRuntime().totalMemory() - Runtime.getRuntime().freeMemory();
  }

  /**
   * The memory of one of many actors that have handled a message and wait: only what is alive in the heap, since what
   * the collector takes beside it depends on its settings.
   */
  double idleBytes(int count) throws Exception {
    ActorRef<Raise> nursery = spawn(nursery());
    double before = liveBytes();
    for (int i = 0; i < count; i += 1000) {
      await(1, done -> nursery.tell(new Raise(1000, done)));
      while (woken.get() < i + 1000) Thread.yield();
    }
    return (liveBytes() - before) / count;
  }

  double perAsk() throws Exception {
    ActorRef<Asking> asker = spawn(asker(spawn(oracle())));
    return timeEach(CHUNK, () -> await(1, done -> asker.tell(new Interview(CHUNK, done))));
  }

  void askOutside(ActorRef<Question> oracle, int times) throws Exception {
    for (int i = 0; i < times; ++i) {
      long number = i;
      Answer answer = Await.result(
          new Askable<>(oracle).<Answer>ask(self -> new Question(number, self), TIMEOUT, system.scheduler()),
          TIMEOUT.duration());
      check(answer.number, number);
    }
  }

  double perAskOutside() throws Exception {
    ActorRef<Question> oracle = spawn(oracle());
    return timeEach(100, () -> askOutside(oracle, 100));
  }

  double medianSparseAsk() throws Exception {
    ActorRef<Question> oracle = spawn(oracle());
    askOutside(oracle, 20_000); // for the compilers
    List<Double> each = new ArrayList<>();
    long end = System.nanoTime() + (long) (1e9 * seconds);
    while (each.isEmpty() || System.nanoTime() < end) {
      Thread.sleep(1);
      long begin = System.nanoTime();
      askOutside(oracle, 1);
      each.add((System.nanoTime() - begin) / 1e9);
    }
    each.sort(null);
    return each.get(each.size() / 2);
  }

  double run(String program) throws Exception {
    return switch (program) {
      case "idle" -> idleBytes(100_000);
      case "ping_pong" -> 1e9 * perHop(2);
      case "ring" -> 1e9 * perHop(100);
      case "counting_1" -> 1 / perCount(1, true);
      case "counting_8" -> 1 / perCount(8, true);
      case "counting_8_unbounded" -> 1 / perCount(8, false);
      case "spawn_stop" -> 1 / perLife();
      case "ask" -> 1e6 * perAsk();
      case "ask_outside" -> 1e6 * perAskOutside();
      case "ask_outside_sparse" -> 1e6 * medianSparseAsk();
      default -> throw new IllegalArgumentException("no such program: " + program);
    };
  }

  public static void main(String[] arguments) throws Exception {
    PekkoPeer peer = new PekkoPeer(Integer.parseInt(arguments[0]), Double.parseDouble(arguments[1]));
    for (String program : Arrays.asList(arguments).subList(2, arguments.length)) {
      System.out.printf("%s %.6f%n", program, peer.run(program));
    }
    Runtime.getRuntime().halt(0);
  }
}
