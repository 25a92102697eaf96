import 'failure.dart';
import 'log.dart';

const _remedy = 'make that node rejoin, or restart the client with the endpoints of one cluster';

/// Keeps a client with the first cluster that answers, until every endpoint has answered as one other cluster.
/// docs/guides/sdks.md has this rule, which all SDKs share.
final class ClusterBinding {
  ClusterBinding(this._log);

  final Log _log;
  final _answers = <Uri, String?>{};
  String? _id;

  void addEndpoint(Uri endpoint) => _answers[endpoint] = null;

  /// Takes the cluster that an endpoint has named. Returns a failure unless the client uses that one now.
  OtherCluster? observe(Uri endpoint, String cluster) {
    final changed = _answers[endpoint] != cluster;
    _answers[endpoint] = cluster;
    if (cluster == (_id ??= cluster)) return null;
    if (_answers.values.every((answer) => answer == cluster)) {
      _log('every endpoint now belongs to cluster $cluster, so this client has left cluster $_id');
      _id = cluster;
      return null;
    }
    final mismatch = '$endpoint belongs to cluster $cluster, but this client uses cluster $_id';
    if (changed) _log(mismatch);
    return OtherCluster('$mismatch; $_remedy');
  }
}
