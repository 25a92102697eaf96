import static java.nio.charset.StandardCharsets.UTF_8;

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.Election;
import io.etcd.jetcd.election.LeaderResponse;
import io.etcd.jetcd.options.GetOption;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;

/** Uses jetcd's locks and elections at the three addresses in its arguments. The caller limits its time. */
public final class JetcdCheck {
  public static void main(String[] addresses) {
    // jetcd's threads would keep the process alive.
    try {
      Client a = connect(addresses[0]), b = connect(addresses[1]), c = connect(addresses[2]);
      lockPassesInOrder(a, b, c);
      lockProtectsACounter(List.of(a, b, c));
      electionIsObserved(a, b, c);
      System.exit(0);
    } catch (Throwable failure) {
      failure.printStackTrace();
      System.exit(1);
    }
  }

  static void lockPassesInOrder(Client a, Client b, Client c) throws Exception {
    ByteSequence name = bytes("job");
    expectFailure("requested lease not found", a.getLockClient().lock(name, 12345));
    ByteSequence held = a.getLockClient().lock(name, 0).get().getKey();
    long secondLease = lease(b);
    var second = b.getLockClient().lock(name, secondLease);
    awaitKeys(a, "job/", 2);
    var third = c.getLockClient().lock(name, lease(c));
    awaitKeys(a, "job/", 3);
    expect(false, second.isDone());

    a.getLockClient().unlock(held).get();
    expect(bytes("job/" + Long.toHexString(secondLease)), second.get().getKey());
    expect(false, third.isDone());
    b.getLeaseClient().revoke(secondLease).get();
    c.getLockClient().unlock(third.get().getKey()).get();
    awaitKeys(a, "job/", 0);

    // Nobody renews this lease.
    a.getLockClient().lock(name, a.getLeaseClient().grant(5).get().getID()).get();
    b.getLockClient().lock(name, lease(b)).get();
    expect(1L, countKeys(c, "job/"));
  }

  static void lockProtectsACounter(List<Client> clients) throws Exception {
    clients.get(0).getKVClient().put(bytes("counter"), bytes("0")).get();
    List<Callable<Void>> workers = new ArrayList<>();
    for (Client client : clients) {
      workers.add(() -> {
        long lease = lease(client);
        for (int i = 0; i < 20; ++i) {
          ByteSequence key = client.getLockClient().lock(bytes("counting"), lease).get().getKey();
          client.getKVClient().put(bytes("counter"), bytes(Integer.toString(counter(client) + 1))).get();
          client.getLockClient().unlock(key).get();
        }
        return null;
      });
    }
    for (Future<Void> worker : Executors.newCachedThreadPool().invokeAll(workers)) worker.get();
    expect(20 * clients.size(), counter(clients.get(0)));
  }

  static void electionIsObserved(Client a, Client b, Client c) throws Exception {
    ByteSequence name = bytes("chair");
    expectFailure("NoLeaderException", c.getElectionClient().leader(name));
    BlockingQueue<String> observed = observe(c, name);
    var first = a.getElectionClient().campaign(name, lease(a), bytes("a1")).get().getLeader();
    expect("a1", observed.take());
    var second = b.getElectionClient().campaign(name, lease(b), bytes("b1"));
    awaitKeys(c, "chair/", 2);

    a.getElectionClient().proclaim(first, bytes("a2")).get();
    expect("a2", observed.take());
    expect(bytes("a2"), b.getElectionClient().leader(name).get().getKv().getValue());
    expect(false, second.isDone());

    a.getElectionClient().resign(first).get();
    expect("b1", observed.take());
    expectFailure("NotLeaderException", a.getElectionClient().proclaim(first, bytes("a3")));
    b.getLeaseClient().revoke(second.get().getLeader().getLease()).get();
    expectFailure("NoLeaderException", c.getElectionClient().leader(name));
  }

  static BlockingQueue<String> observe(Client client, ByteSequence name) {
    BlockingQueue<String> values = new LinkedBlockingQueue<>();
    client.getElectionClient().observe(name, new Election.Listener() {
      @Override
      public void onNext(LeaderResponse response) {
        values.add(response.getKv().getValue().toString(UTF_8));
      }

      @Override
      public void onError(Throwable error) {
        values.add(error.toString());
      }

      @Override
      public void onCompleted() {
        values.add("the end of the stream");
      }
    });
    return values;
  }

  static Client connect(String address) {
    return Client.builder().endpoints("http://" + address).build();
  }

  static ByteSequence bytes(String text) {
    return ByteSequence.from(text, UTF_8);
  }

  static long lease(Client client) throws Exception {
    return client.getLeaseClient().grant(600).get().getID();
  }

  static int counter(Client client) throws Exception {
    ByteSequence value = client.getKVClient().get(bytes("counter")).get().getKvs().get(0).getValue();
    return Integer.parseInt(value.toString(UTF_8));
  }

  static long countKeys(Client client, String prefix) throws Exception {
    return client.getKVClient().get(bytes(prefix), GetOption.builder().isPrefix(true).build()).get().getCount();
  }

  static void awaitKeys(Client client, String prefix, long count) throws Exception {
    while (countKeys(client, prefix) != count) Thread.sleep(10);
  }

  static void expect(Object expected, Object actual) {
    if (!expected.equals(actual)) throw new AssertionError("expected " + expected + ", but got " + actual);
  }

  static void expectFailure(String text, Future<?> call) throws Exception {
    try {
      throw new AssertionError("expected " + text + ", but got " + call.get());
    } catch (ExecutionException failure) {
      if (!failure.getCause().toString().contains(text)) throw failure;
    }
  }
}
