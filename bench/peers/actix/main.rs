//! The programs of the actor benchmark in Actix, for `troupe-bench actors`: actix_peer THREADS SECONDS PROGRAM...
//! Prints one line "PROGRAM VALUE" for each; the units are those of the figures of the same names.
//!
//! An actor stays on the thread on which it was started, so the programs put their actors on all threads in turn.
//! Nobody can wait until a full mailbox has room again: do_send ignores its limit, and try_send refuses. So the senders
//! to a bounded mailbox use try_send, and let other actors run when it refuses.
use actix::prelude::*;
use std::cell::Cell;
use std::sync::atomic::{AtomicI64, Ordering::Relaxed};
use std::sync::mpsc::{channel, Sender as Done};
use std::time::{Duration, Instant};

/// The number of operations between two looks at the clock.
const CHUNK: i64 = 100_000;
/// The size of a bounded mailbox and the deadline of an ask, as they are in Troupe by default.
const PLACES: usize = 1024;
const DEADLINE: Duration = Duration::from_secs(5);

// A ball that goes around as often as it says.
#[derive(Message)]
#[rtype(result = "()")]
struct Next(Addr<Player>);
#[derive(Message)]
#[rtype(result = "()")]
struct Ball(i64, Done<()>);
#[derive(Default)]
struct Player(Option<Addr<Player>>);
impl Actor for Player {
    type Context = Context<Self>;
}
impl Handler<Next> for Player {
    type Result = ();
    fn handle(&mut self, next: Next, _: &mut Context<Self>) {
        self.0 = Some(next.0);
    }
}
impl Handler<Ball> for Player {
    type Result = ();
    fn handle(&mut self, Ball(hops, done): Ball, _: &mut Context<Self>) {
        if hops == 1 {
            done.send(()).unwrap();
        } else {
            self.0.as_ref().unwrap().do_send(Ball(hops - 1, done));
        }
    }
}

// Senders that count up a counter.
#[derive(Message)]
#[rtype(result = "()")]
struct Count;
#[derive(Message)]
#[rtype(result = "i64")]
struct Total;
#[derive(Default)]
struct Counter(i64);
impl Actor for Counter {
    type Context = Context<Self>;
    fn started(&mut self, context: &mut Context<Self>) {
        context.set_mailbox_capacity(PLACES);
    }
}
impl Handler<Count> for Counter {
    type Result = ();
    fn handle(&mut self, _: Count, _: &mut Context<Self>) {
        self.0 += 1;
    }
}
impl Handler<Total> for Counter {
    type Result = i64;
    fn handle(&mut self, _: Total, _: &mut Context<Self>) -> i64 {
        self.0
    }
}
#[derive(Message)]
#[rtype(result = "()")]
struct SendMany(i64, Done<()>);
struct Sender {
    counter: Addr<Counter>,
    bounded: bool,
}
impl Actor for Sender {
    type Context = Context<Self>;
}
impl Handler<SendMany> for Sender {
    type Result = ResponseFuture<()>;
    fn handle(&mut self, SendMany(messages, done): SendMany, _: &mut Context<Self>) -> ResponseFuture<()> {
        let (counter, bounded) = (self.counter.clone(), self.bounded);
        Box::pin(async move {
            for _ in 0..messages {
                if !bounded {
                    counter.do_send(Count);
                    continue;
                }
                while counter.try_send(Count).is_err() {
                    tokio::task::yield_now().await;
                }
            }
            // The answer comes after all messages that this actor has sent.
            counter.send(Total).await.unwrap();
            done.send(()).unwrap();
        })
    }
}

// Actors that live for one message.
static ENDED: AtomicI64 = AtomicI64::new(0);
#[derive(Message)]
#[rtype(result = "()")]
struct Die;
struct Mayfly;
impl Actor for Mayfly {
    type Context = Context<Self>;
}
impl Handler<Die> for Mayfly {
    type Result = ();
    fn handle(&mut self, _: Die, context: &mut Context<Self>) {
        ENDED.fetch_add(1, Relaxed);
        context.stop();
    }
}
#[derive(Message)]
#[rtype(result = "()")]
struct Breed(i64, Done<()>);
struct Breeder;
impl Actor for Breeder {
    type Context = Context<Self>;
}
impl Handler<Breed> for Breeder {
    type Result = ResponseFuture<()>;
    fn handle(&mut self, Breed(lives, done): Breed, _: &mut Context<Self>) -> ResponseFuture<()> {
        const MOST_ALIVE: i64 = 1000;
        Box::pin(async move {
            let before = ENDED.load(Relaxed);
            for i in 0..lives {
                while i - (ENDED.load(Relaxed) - before) >= MOST_ALIVE {
                    tokio::task::yield_now().await;
                }
                Mayfly.start().do_send(Die);
            }
            while ENDED.load(Relaxed) - before < lives {
                tokio::task::yield_now().await;
            }
            done.send(()).unwrap();
        })
    }
}

// Actors that wait.
static WOKEN: AtomicI64 = AtomicI64::new(0);
#[derive(Message)]
#[rtype(result = "()")]
struct Wake;
struct Sleeper(i64);
impl Actor for Sleeper {
    type Context = Context<Self>;
}
impl Handler<Wake> for Sleeper {
    type Result = ();
    fn handle(&mut self, _: Wake, _: &mut Context<Self>) {
        self.0 = WOKEN.fetch_add(1, Relaxed);
    }
}

// Questions.
#[derive(Message)]
#[rtype(result = "i64")]
struct Question(i64);
struct Oracle;
impl Actor for Oracle {
    type Context = Context<Self>;
}
impl Handler<Question> for Oracle {
    type Result = i64;
    fn handle(&mut self, question: Question, _: &mut Context<Self>) -> i64 {
        question.0
    }
}
async fn ask(oracle: &Addr<Oracle>, number: i64) {
    assert_eq!(oracle.send(Question(number)).timeout(DEADLINE).await.unwrap(), number);
}
#[derive(Message)]
#[rtype(result = "()")]
struct Interview(i64, Done<()>);
struct Asker(Addr<Oracle>);
impl Actor for Asker {
    type Context = Context<Self>;
}
impl Handler<Interview> for Asker {
    type Result = ResponseFuture<()>;
    fn handle(&mut self, Interview(questions, done): Interview, _: &mut Context<Self>) -> ResponseFuture<()> {
        let oracle = self.0.clone();
        Box::pin(async move {
            for i in 0..questions {
                ask(&oracle, i).await;
            }
            done.send(()).unwrap();
        })
    }
}

/// Lets `start` begin something that reports an end so many times, and waits for that.
fn wait_for(ends: usize, start: impl FnOnce(Done<()>)) {
    let (done, ended) = channel();
    start(done);
    for _ in 0..ends {
        ended.recv().expect("an actor died before its work was done");
    }
}

fn resident_bytes() -> f64 {
    let statm = std::fs::read_to_string("/proc/self/statm").unwrap();
    4096.0 * statm.split(' ').nth(1).unwrap().parse::<f64>().unwrap()
}

/// Runs the programs, from a thread on which no actor is.
struct Bench {
    system: SystemRunner,
    arbiters: Vec<Arbiter>,
    started: Cell<usize>,
    seconds: f64,
}

impl Bench {
    fn start<A: Actor<Context = Context<A>>>(&self, create: impl FnOnce() -> A + Send + 'static) -> Addr<A> {
        self.started.set(self.started.get() + 1);
        A::start_in_arbiter(&self.arbiters[self.started.get() % self.arbiters.len()].handle(), |_| create())
    }

    /// Repeats `chunk`, which does so many operations, and returns the seconds of one. The first chunk warms up.
    fn time_each(&self, operations: i64, mut chunk: impl FnMut()) -> f64 {
        chunk();
        let begin = Instant::now();
        let mut count = 0;
        loop {
            chunk();
            count += operations;
            let took = begin.elapsed().as_secs_f64();
            if took >= self.seconds {
                return took / count as f64;
            }
        }
    }

    fn per_hop(&self, players: usize) -> f64 {
        let ring: Vec<_> = (0..players).map(|_| self.start(Player::default)).collect();
        for (i, player) in ring.iter().enumerate() {
            player.do_send(Next(ring[(i + 1) % players].clone()));
        }
        self.time_each(CHUNK, || wait_for(1, |done| ring[0].do_send(Ball(CHUNK, done))))
    }

    fn per_count(&self, senders: usize, bounded: bool) -> f64 {
        let counter = self.start(Counter::default);
        let sender = |counter| self.start(move || Sender { counter, bounded });
        let all: Vec<_> = (0..senders).map(|_| sender(counter.clone())).collect();
        let mut sent = 0;
        let each = self.time_each(CHUNK, || {
            wait_for(senders, |done| {
                for sender in &all {
                    sender.do_send(SendMany(CHUNK / senders as i64, done.clone()));
                }
            });
            sent += CHUNK;
        });
        assert_eq!(self.system.block_on(counter.send(Total)).unwrap(), sent);
        each
    }

    fn per_life(&self) -> f64 {
        let breeder = self.start(|| Breeder);
        self.time_each(CHUNK, || wait_for(1, |done| breeder.do_send(Breed(CHUNK, done))))
    }

    /// The resident memory of one of many actors that have handled a message and wait, without our address of it.
    fn idle_bytes(&self, count: i64) -> f64 {
        let before = resident_bytes();
        let mut sleepers = Vec::with_capacity(count as usize);
        for i in 0..count {
            sleepers.push(self.start(|| Sleeper(0)));
            sleepers.last().unwrap().do_send(Wake);
            while i - WOKEN.load(Relaxed) > 1000 {
                std::thread::yield_now();
            }
        }
        while WOKEN.load(Relaxed) < count {
            std::thread::yield_now();
        }
        (resident_bytes() - before) / count as f64 - std::mem::size_of::<Addr<Sleeper>>() as f64
    }

    fn per_ask(&self) -> f64 {
        let oracle = self.start(|| Oracle);
        let asker = self.start(|| Asker(oracle));
        self.time_each(CHUNK, || wait_for(1, |done| asker.do_send(Interview(CHUNK, done))))
    }

    fn per_ask_outside(&self) -> f64 {
        let oracle = self.start(|| Oracle);
        self.time_each(100, || (0..100).for_each(|i| self.system.block_on(ask(&oracle, i))))
    }

    fn median_sparse_ask(&self) -> f64 {
        let oracle = self.start(|| Oracle);
        let mut each = Vec::new();
        let end = Instant::now() + Duration::from_secs_f64(self.seconds);
        while each.is_empty() || Instant::now() < end {
            std::thread::sleep(Duration::from_millis(1));
            let begin = Instant::now();
            self.system.block_on(ask(&oracle, 1));
            each.push(begin.elapsed().as_secs_f64());
        }
        each.sort_by(f64::total_cmp);
        each[each.len() / 2]
    }

    fn run(&self, program: &str) -> f64 {
        match program {
            "idle" => self.idle_bytes(100_000),
            "ping_pong" => 1e9 * self.per_hop(2),
            "ring" => 1e9 * self.per_hop(100),
            "counting_1" => 1.0 / self.per_count(1, true),
            "counting_8" => 1.0 / self.per_count(8, true),
            "counting_8_unbounded" => 1.0 / self.per_count(8, false),
            "spawn_stop" => 1.0 / self.per_life(),
            "ask" => 1e6 * self.per_ask(),
            "ask_outside" => 1e6 * self.per_ask_outside(),
            "ask_outside_sparse" => 1e6 * self.median_sparse_ask(),
            _ => panic!("no such program: {program}"),
        }
    }
}

fn main() {
    let arguments: Vec<String> = std::env::args().collect();
    let bench = Bench {
        system: System::new(),
        arbiters: (0..arguments[1].parse().unwrap()).map(|_| Arbiter::new()).collect(),
        started: Cell::new(0),
        seconds: arguments[2].parse().unwrap(),
    };
    for program in &arguments[3..] {
        println!("{program} {:.6}", bench.run(program));
    }
}
