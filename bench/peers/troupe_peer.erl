%% The programs of the actor benchmark in Erlang, for `troupe-bench actors`:
%%   erl -noshell -run troupe_peer main SECONDS PROGRAM...
%% Prints one line "PROGRAM VALUE" for each; the units are those of the figures of the same names.
%% They are written as Erlang programs are for speed: plain processes, selective receives that the compiler can mark by
%% a fresh reference, and mailboxes off the heap where they grow long.
-module(troupe_peer).
-behaviour(supervisor).
-export([main/1, init/1, start_worker/1]).

main([Seconds | Programs]) ->
    Time = round(1.0e9 * number(Seconds)),
    lists:foreach(fun(P) -> io:format("~s ~.6f~n", [P, run(P, Time)]) end, Programs),
    halt(0).

number(Text) ->
    try list_to_float(Text) catch error:badarg -> float(list_to_integer(Text)) end.

run("ping_pong", Time) -> 1.0e9 * per_ball(2, Time);
run("ring", Time) -> 1.0e9 * per_ball(100, Time);
run("counting_1", Time) -> 1 / per_count(1, Time);
run("counting_8", Time) -> 1 / per_count(8, Time);
run("counting_8_unbounded", Time) -> run("counting_8", Time); % no mailbox has a limit here
run("spawn_stop", Time) -> 1 / per_life(Time);
run("ask", Time) -> 1.0e6 * per_ask(Time);
run("restart_tree", Time) -> 1 / per_restart(Time);
run("idle", _) -> idle_bytes(100000).

%% Repeats Chunk, which does as many operations as Operations says, for Time. Returns the seconds of one operation.
time_each(Time, Operations, Chunk) ->
    Chunk(),
    Begin = erlang:monotonic_time(nanosecond),
    repeat(Begin, Time, 0, Operations, Chunk).

repeat(Begin, Time, Count, Operations, Chunk) ->
    Chunk(),
    case erlang:monotonic_time(nanosecond) - Begin of
        Took when Took >= Time -> Took / 1.0e9 / (Count + Operations);
        _ -> repeat(Begin, Time, Count + Operations, Operations, Chunk)
    end.

%% Passes a ball around a ring of processes, as often as the ball says.
player(Next) ->
    receive
        {ball, 1, Done} -> Done ! done, player(Next);
        {ball, Hops, Done} -> Next ! {ball, Hops - 1, Done}, player(Next);
        stop -> ok
    end.

per_ball(Players, Time) ->
    First = spawn(fun() -> receive {next, Next} -> player(Next) end end),
    Others = ring(Players - 1, First, []),
    First ! {next, hd(Others)},
    Hops = 100000,
    Each = time_each(Time, Hops, fun() ->
        First ! {ball, Hops, self()},
        receive done -> ok end
    end),
    [P ! stop || P <- [First | Others]],
    Each.

ring(0, _, All) -> All;
ring(N, Next, All) ->
    P = spawn(fun() -> player(Next) end),
    ring(N - 1, P, [P | All]).

%% Has senders count up one counter.
counter(N) ->
    receive
        count -> counter(N + 1);
        {total, Ref, From} -> From ! {Ref, N}, counter(N);
        stop -> ok
    end.

sender(Counter) ->
    receive
        %% The answer comes after all messages that this process has sent; to another process's question it might not.
        {send, N, Done} -> send(Counter, N), ask_total(Counter), Done ! sent, sender(Counter);
        stop -> ok
    end.

send(_, 0) -> ok;
send(Counter, N) -> Counter ! count, send(Counter, N - 1).

per_count(Senders, Time) ->
    Counter = spawn_opt(fun() -> counter(0) end, [{message_queue_data, off_heap}]),
    All = [spawn(fun() -> sender(Counter) end) || _ <- lists:seq(1, Senders)],
    Messages = 400000,
    Sent = counters:new(1, []),
    Each = time_each(Time, Messages, fun() ->
        [S ! {send, Messages div Senders, self()} || S <- All],
        [receive sent -> ok end || _ <- All],
        counters:add(Sent, 1, Messages),
        Total = counters:get(Sent, 1),
        Total = ask_total(Counter)
    end),
    [P ! stop || P <- [Counter | All]],
    Each.

ask_total(Counter) ->
    Ref = make_ref(),
    Counter ! {total, Ref, self()},
    receive {Ref, N} -> N end.

%% Spawns processes that live for one message.
per_life(Time) ->
    Ended = counters:new(1, [atomics]),
    Lives = 100000,
    Mayfly = fun() -> receive die -> counters:add(Ended, 1, 1) end end,
    Breeder = spawn(fun() -> breeder(Mayfly) end),
    Bred = counters:new(1, []),
    Each = time_each(Time, Lives, fun() ->
        Breeder ! {breed, Lives, self()},
        receive bred -> ok end,
        counters:add(Bred, 1, Lives),
        await(Ended, counters:get(Bred, 1))
    end),
    exit(Breeder, kill),
    Each.

breeder(Mayfly) ->
    receive {breed, N, Done} -> breed(Mayfly, N), Done ! bred, breeder(Mayfly) end.

breed(_, 0) -> ok;
breed(Mayfly, N) -> spawn(Mayfly) ! die, breed(Mayfly, N - 1).

await(Counter, N) ->
    case counters:get(Counter, 1) of
        N -> ok;
        _ -> erlang:yield(), await(Counter, N)
    end.

%% Makes round trips between two processes, with a deadline of 5 s, which is Troupe's by default.
oracle() ->
    receive {From, Ref, X} -> From ! {Ref, X}, oracle() end.

per_ask(Time) ->
    Oracle = spawn(fun oracle/0),
    Me = self(),
    spawn(fun() ->
        Asks = 100000,
        Me ! {each, time_each(Time, Asks, fun() -> ask(Oracle, Asks) end)}
    end),
    Each = receive {each, E} -> E end,
    exit(Oracle, kill),
    Each.

ask(_, 0) -> ok;
ask(Oracle, N) ->
    Ref = make_ref(),
    Oracle ! {self(), Ref, N},
    receive {Ref, N} -> ok after 5000 -> exit(no_answer) end,
    ask(Oracle, N - 1).

%% Restarts in a tree of 10 OTP supervisors with 100 workers each. In a round, every worker fails once and starts again.
%% A supervisor walks its list of recent restarts at each one, so every round gets a new tree, which is not timed.
per_restart(Time) ->
    logger:set_primary_config(level, none),
    restart_round(),
    per_restart(Time, 0, 0).

per_restart(Time, Took, Count) when Took >= Time -> Took / 1.0e9 / Count;
per_restart(Time, Took, Count) -> per_restart(Time, Took + restart_round(), Count + 1000).

restart_round() ->
    Workers = [#{id => I, start => {?MODULE, start_worker, [self()]}} || I <- lists:seq(1, 100)],
    Parents = [#{id => I, type => supervisor, start => {supervisor, start_link, [?MODULE, Workers]}}
               || I <- lists:seq(1, 10)],
    {ok, Root} = supervisor:start_link(?MODULE, Parents),
    All = started_workers(),
    Begin = erlang:monotonic_time(nanosecond),
    [P ! fail || P <- All],
    started_workers(),
    Took = erlang:monotonic_time(nanosecond) - Begin,
    gen_server:stop(Root),
    Took.

started_workers() -> [receive {started, P} -> P end || _ <- lists:seq(1, 1000)].

init(Children) -> {ok, {#{strategy => one_for_one, intensity => 1000000, period => 1}, Children}}.

start_worker(Driver) ->
    {ok, spawn_link(fun() -> Driver ! {started, self()}, receive fail -> exit(on_purpose) end end)}.

%% The resident memory of one of N processes that have handled a message and wait.
idle_bytes(N) ->
    Before = resident(),
    Me = self(),
    All = [spawn(fun() -> sleeper(Me) end) || _ <- lists:seq(1, N)],
    [P ! wake || P <- All],
    [receive woken -> ok end || _ <- All],
    (resident() - Before) / N.

sleeper(Parent) ->
    receive
        wake -> Parent ! woken, sleeper(Parent)
    end.

resident() ->
    {ok, Text} = file:read_file("/proc/self/statm"),
    [_, Pages | _] = binary:split(Text, <<" ">>, [global]),
    4096 * binary_to_integer(Pages).
