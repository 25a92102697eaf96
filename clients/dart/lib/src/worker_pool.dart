import 'dart:async';
import 'dart:collection';
import 'dart:typed_data';

import 'caller.dart';
import 'errors.dart';
import 'failover.dart';
import 'link.dart';
import 'log.dart';
import 'platform.dart';
import 'wire.dart';
import 'worker_stream.dart';

const _service = '/troupe.messaging.v1.WorkerPoolService';
const _maxResultBytes = 1 << 20;

final class Task {
  Task._(Fields task, this._link)
    : data = task.bytes('data'),
      id = task.string('id'),
      attempt = task.number('attempt'),
      traceparent = task.optionalString('traceparent'),
      tracestate = task.optionalString('tracestate'),
      _token = task.string('token');

  final Uint8List data;

  /// The same each time that the task runs.
  final String id;

  /// Counts from 1.
  final int attempt;
  final String? traceparent;
  final String? tracestate;
  final String _token;
  final Link _link;

  /// The data as UTF-8.
  String get text => decodeText(data);

  /// The worker has lost its connection, so the task goes to another, and its result here is ignored.
  bool get isAbandoned => _link.ended;
}

/// Returns a task's result. If it throws, the task has failed, and is not retried.
typedef TaskHandler = FutureOr<List<int>> Function(Task task);

sealed class TaskResult {}

final class TaskSuccess implements TaskResult {
  const TaskSuccess(this.data);

  final Uint8List data;

  /// The data as UTF-8.
  String get text => decodeText(data);
}

final class TaskFailure implements TaskResult {
  const TaskFailure(this.error);

  final ApplicationException error;
}

/// Runs tasks in the background, and reconnects until it is closed.
final class Worker {
  Worker._(this._handler, this._free, this._log);

  final TaskHandler _handler;
  final Log _log;
  late final WorkerStream _stream;
  // The node does not count the tasks of an earlier stream that are still running, so new ones may have to wait.
  final _waiting = Queue<Task>();
  int _free;

  /// Completes when the worker or its client is closed, or with the error that ends it, such as a revoked token.
  Future<void> get done => _stream.done;

  /// Takes no further tasks, and waits up to [timeout] for those that are running.
  Future<void> close({Duration timeout = const Duration(seconds: 10)}) => _stream.close(timeout);

  void _receive(Fields response, Link link) {
    if (response.flag('opened')) _waiting.removeWhere((task) => task.isAbandoned);
    _waiting.addAll(response.list<Fields>('tasks').map((task) => Task._(task, link)));
    _startWaiting();
  }

  void _startWaiting() {
    while (_free > 0 && _waiting.isNotEmpty) {
      final task = _waiting.removeFirst();
      if (task.isAbandoned) continue;
      _free--;
      unawaited(_run(task));
    }
  }

  Future<void> _run(Task task) async {
    Json result;
    try {
      final data = await _handler(task);
      if (data.length > _maxResultBytes) {
        throw ApplicationException(Code.outOfRange, 'the result has ${data.length} bytes; at most $_maxResultBytes');
      }
      result = {'data': encodeBytes(data)};
    } on Object catch (error, trace) {
      _log('the task ${task.id} failed', error, trace);
      result = {
        'code': codeOfFailure(error).index,
        'error': describeFailure(error),
        'public_error': publicTextOf(error),
      };
    }
    task._link.send({
      'results': [
        {'token': task._token, ...result},
      ],
    });
    _free++;
    // A handler that throws at once would otherwise recurse.
    scheduleMicrotask(_startWaiting);
  }
}

/// Workers that share a queue of tasks. A task runs again if its worker or a node fails.
final class WorkerPool {
  WorkerPool(this._caller, this.name);

  final Caller _caller;
  final String name;

  /// Returns the task's result, or throws its error.
  Future<Uint8List> submit(List<int> task, {CallOptions? options}) async =>
      switch ((await submitAll([task], options: options)).single) {
        TaskSuccess(:final data) => data,
        TaskFailure(:final error) => throw error,
      };

  /// Waits for all results, which are in the order of the tasks. Takes up to 1,000 tasks and 2 MiB.
  Future<List<TaskResult>> submitAll(Iterable<List<int>> tasks, {CallOptions? options}) async {
    final batch = randomId();
    final encoded = [
      for (final (index, data) in tasks.indexed) {'data': encodeBytes(data), 'id': '$batch-$index'},
    ];
    if (encoded.isEmpty) return [];
    final request = {'pool': name, 'tasks': encoded};
    final response = await _caller.call('$_service/Submit', request, options, retry: Retry.write, hold: forever);
    return [
      for (final result in response.list<Fields>('results'))
        if (result.number('code') == 0)
          TaskSuccess(result.bytes('data'))
        else
          TaskFailure(
            withPublicText(
              ApplicationException(Code.ofFailure(result.number('code')), result.string('error')),
              result.json['public_error'],
            ),
          ),
    ];
  }

  /// Joins the pool as a worker that runs up to [size] tasks at once, including abandoned ones.
  ///
  /// [batchSize] limits the tasks in one message from the node, and [client] is a name for listings and errors. By
  /// default it identifies the process.
  Future<Worker> work(TaskHandler handler, {int size = 1, int? batchSize, String? client, CallOptions? options}) async {
    final request = {
      'open': {'pool': name, 'size': size, 'batch_size': ?batchSize, 'client': client ?? processName},
    };
    final worker = Worker._(handler, size == 0 ? 1 : size, _caller.log);
    worker._stream = WorkerStream(_caller, '$_service/Work', request, 'the worker of the pool $name', worker._receive);
    await worker._stream.open(options);
    return worker;
  }
}
