import 'failure.dart';
import 'log.dart';

/// What a node says about its cluster. `replaces` is the one from which a finished restore or a recovery has made it.
typedef ClusterIdentity = ({String cluster, String? replaces});

/// Keeps a client with the first cluster that answers, until every endpoint has answered as one other cluster that
/// replaces it. docs/guides/sdks.md has this rule, which all SDKs share.
final class ClusterBinding {
  ClusterBinding(this._log);

  final Log _log;
  final _answers = <Uri, ClusterIdentity?>{};
  String? _id;

  void addEndpoint(Uri endpoint) => _answers[endpoint] = null;

  /// Takes the cluster that an endpoint has named. Returns a failure unless the client uses that one now.
  OtherCluster? observe(Uri endpoint, ClusterIdentity identity) {
    final cluster = identity.cluster;
    final changed = _answers[endpoint]?.cluster != cluster;
    _answers[endpoint] = identity;
    if (cluster == (_id ??= cluster)) return null;
    final unanimous = _answers.values.every((answer) => answer?.cluster == cluster);
    // The nodes of a cluster do not all learn at the same moment that its restore has finished.
    if (unanimous && _answers.values.any((answer) => answer?.replaces == _id)) {
      _log('every endpoint now belongs to cluster $cluster, so this client has left cluster $_id');
      _id = cluster;
      return null;
    }
    final mismatch = '$endpoint belongs to cluster $cluster, but this client uses cluster $_id';
    if (changed) _log(mismatch);
    return OtherCluster(
      "$mismatch; if a restore is replacing this client's cluster, finish it; "
      'otherwise make that node rejoin, or restart the client if it is meant to use cluster $cluster',
    );
  }
}
