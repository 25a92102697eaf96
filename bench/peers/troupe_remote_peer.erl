%% The remote benchmark over Erlang distribution. bench/actors/remote_pair.h describes the output and the workloads.
%%   erl -noshell -epmd_module troupe_remote_peer -run troupe_remote_peer main receive
%%   erl -noshell -epmd_module troupe_remote_peer -run troupe_remote_peer main send PORT SECONDS WORKLOAD...
%% An ask is a send and a selective receive on a fresh reference, without the monitor that gen_server:call would add.
-module(troupe_remote_peer).
-export([main/1]).
%% This module also replaces the epmd client, so that no daemon is started or contacted.
-export([start_link/0, register_node/3, port_please/2]).

-define(RECEIVER, 'receiver@127.0.0.1').
-define(BATCH, 1000). % tells between two requests for the count
-define(WINDOW, 8). % unacknowledged batches
-define(CALLERS, 64).
-define(TIMEOUT_MS, 5000).

start_link() -> ignore.
register_node(_Name, Port, _Driver) -> persistent_term:put(port, Port), {ok, 1}.
port_please(_Name, _Host) -> {port, persistent_term:get(port), 6}.

main(Arguments) ->
    try start(Arguments)
    catch _:Reason:Stack -> io:format(standard_error, "~p~n~p~n", [Reason, Stack]), halt(1)
    end.

start(["receive"]) ->
    application:set_env(kernel, inet_dist_use_interface, {127, 0, 0, 1}),
    {ok, _} = net_kernel:start(?RECEIVER, #{name_domain => longnames}),
    register(sink, spawn_opt(fun() -> sink(0) end, [{message_queue_data, off_heap}])),
    io:format("address ~b~n", [persistent_term:get(port)]);
start(["send", Port, Seconds | Workloads]) ->
    persistent_term:put(port, list_to_integer(Port)),
    {ok, _} = net_kernel:start('sender@127.0.0.1', #{name_domain => longnames, dist_listen => false}),
    Sink = erpc:call(?RECEIVER, erlang, whereis, [sink], ?TIMEOUT_MS),
    Length = round(1.0e9 * number(Seconds)),
    [run(Workload, Sink, binary:copy(<<"x">>, 100), Length) || Workload <- Workloads],
    halt(0).

number(Text) ->
    try list_to_float(Text) catch error:badarg -> float(list_to_integer(Text)) end.

sink(Count) ->
    receive
        <<_:100/binary>> -> sink(Count + 1);
        {From, Ref, Payload} -> From ! {Ref, Payload}, sink(Count);
        {From, Ref} -> From ! {Ref, Count}, sink(Count)
    end.

run("tell", Sink, Payload, Length) ->
    Tell = fun(End, Before) -> tell(Sink, Payload, End, Before, []) end,
    Before = Tell(now_ns() + Length div 4, 0),
    print("tell.per_s", per_second(Length, fun(End) -> Tell(End, Before) - Before end));
run("ask_64", Sink, Payload, Length) ->
    Ask = fun(End) -> ask_concurrently(Sink, Payload, End) end,
    Ask(now_ns() + Length div 4),
    print("ask_64.per_s", per_second(Length, Ask));
run("ask_1", Sink, Payload, Length) ->
    Measure = fun(For) -> Now = now_ns(), lists:sort(latencies(Sink, Payload, Now, Now + For, [])) end,
    Measure(Length div 4),
    All = Measure(Length),
    print("ask_1.p50_us", lists:nth(length(All) div 2 + 1, All) / 1000),
    print("ask_1.p99_us", lists:nth(length(All) * 99 div 100 + 1, All) / 1000).

print(Name, Value) -> io:format("~s ~.3f~n", [Name, Value]).

now_ns() -> erlang:monotonic_time(nanosecond).

per_second(Length, Work) ->
    Begin = now_ns(),
    Count = Work(Begin + Length),
    1.0e9 * Count / (now_ns() - Begin).

%% Returns the receiver's count.
tell(Sink, Payload, End, Told, Pending) when length(Pending) =:= ?WINDOW ->
    await_count(hd(Pending)),
    tell(Sink, Payload, End, Told, tl(Pending));
tell(Sink, Payload, End, Before, Earlier) ->
    send(Sink, Payload, ?BATCH),
    Told = Before + ?BATCH,
    Ref = make_ref(),
    Sink ! {self(), Ref},
    Pending = Earlier ++ [{Ref, Told}],
    case now_ns() < End of
        true -> tell(Sink, Payload, End, Told, Pending);
        false -> lists:foreach(fun await_count/1, Pending), Told
    end.

send(_, _, 0) -> ok;
send(Sink, Payload, N) -> Sink ! Payload, send(Sink, Payload, N - 1).

await_count({Ref, Expected}) ->
    receive {Ref, Count} -> Expected = Count after ?TIMEOUT_MS -> exit(no_count) end.

ask(Sink, Payload) ->
    Ref = make_ref(),
    Sink ! {self(), Ref, Payload},
    receive {Ref, Reply} -> Payload = Reply after ?TIMEOUT_MS -> exit(no_reply) end.

%% Returns the number of asks.
ask_concurrently(Sink, Payload, End) ->
    Callers = [spawn_monitor(fun() -> exit({asked, ask_until(Sink, Payload, End, 1)}) end)
               || _ <- lists:seq(1, ?CALLERS)],
    lists:sum([receive {'DOWN', Ref, _, _, Reason} -> {asked, N} = Reason, N end || {_, Ref} <- Callers]).

ask_until(Sink, Payload, End, Count) ->
    ask(Sink, Payload),
    case now_ns() < End of
        true -> ask_until(Sink, Payload, End, Count + 1);
        false -> Count
    end.

latencies(_, _, Last, End, All) when Last >= End -> All;
latencies(Sink, Payload, Last, End, All) ->
    ask(Sink, Payload),
    Now = now_ns(),
    latencies(Sink, Payload, Now, End, [Now - Last | All]).
