import 'dart:convert';
import 'dart:typed_data';

import 'errors.dart';
import 'isolate_local.dart';
import 'log.dart';
import 'platform.dart';
import 'wire.dart';

const credentialRefreshInterval = Duration(seconds: 1);

/// The paths of a client's PEM files and of its token.
typedef CredentialFiles = ({String? ca, String? cert, String? key, String? token});

/// What a connection presents. Each change makes a new one, so it can be compared by identity.
final class Identity {
  Identity(this._tls, this.token, [this._certificate]);

  // A SecurityContext cannot be sent to another isolate, but the contents of its files can.
  final IsolateLocal<SecurityContext>? _tls;
  final String? token;
  final String? _certificate;

  SecurityContext? get tls => _tls?.value;

  /// Whether a node sees the same caller in both, which a new CA does not change.
  bool sameCallerAs(Identity other) => token == other.token && _certificate == other._certificate;
}

/// The certificates and the token of a client, which follow their files.
final class Credentials {
  Credentials({
    SecurityContext? tls,
    String? token,
    CredentialFiles files = (ca: null, cert: null, key: null, token: null),
    Log log = logToStderr,
  }) : _log = log {
    if ((files.cert == null) != (files.key == null)) invalid('certFile and keyFile go together; give both or neither');
    if (tls != null && (files.ca ?? files.cert) != null) invalid('give either tls or the paths of PEM files');
    if (token != null && files.token != null) invalid('give either token or tokenFile');
    _ca = _Group({'caFile (TROUPE_TLS_CA)': ?files.ca}, (ca) => contextOf(ca, const []));
    _pair = _Group({
      'certFile (TROUPE_TLS_CERT)': ?files.cert,
      'keyFile (TROUPE_TLS_KEY)': ?files.key,
    }, (pair) => contextOf(const [], pair));
    _token = _Group({'tokenFile (TROUPE_TOKEN_FILE)': ?files.token}, _tokenIn);
    _current = Identity(tls == null ? null : IsolateLocal(() => tls), token == null ? null : _checkToken(token));
    _current = _combine();
  }

  final Log _log;
  final _age = Stopwatch()..start();
  late final _Group _ca;
  late final _Group _pair;
  late final _Group _token;
  late Identity _current;

  bool get secure => _current._tls != null || _current.token != null;

  /// Reads the files again, unless that has happened within [maxAge].
  Identity current([Duration maxAge = credentialRefreshInterval]) {
    if (_age.elapsed < maxAge) return _current;
    _age.reset();
    final changed = [_ca.reload(_log), _pair.reload(_log), _token.reload(_log)];
    return changed.contains(true) ? _current = _combine() : _current;
  }

  Identity _combine() {
    final (ca, pair) = (_ca.contents, _pair.contents);
    return Identity(
      ca.isEmpty && pair.isEmpty ? _current._tls : IsolateLocal(() => contextOf(ca, pair)!),
      _token.contents.isEmpty ? _current.token : _tokenIn(_token.contents),
      pair.map(latin1.decode).firstOrNull,
    );
  }
}

/// Files that are valid only together. Invalid contents never replace valid ones.
final class _Group {
  _Group(this._paths, this._check) {
    _load();
  }

  /// By the name of their argument.
  final Map<String, String> _paths;
  final void Function(List<Uint8List>) _check;
  var contents = <Uint8List>[];
  String? _problem;

  /// Returns whether the contents have changed.
  bool reload(Log log) {
    try {
      final changed = _load();
      _problem = null;
      return changed;
    } on RequestException catch (error) {
      if (_problem != error.message) log('keeping the previous credentials: ${error.message}');
      _problem = error.message;
      return false;
    }
  }

  bool _load() {
    final next = [
      for (final (i, each) in _paths.entries.indexed) readCredentialFile(each, contents.elementAtOrNull(i)),
    ];
    if (next.map(latin1.decode).join('\n') == contents.map(latin1.decode).join('\n') &&
        contents.length == next.length) {
      return false;
    }
    try {
      _check(next);
    } on Object catch (error) {
      // A key that does not belong to its certificate is an ArgumentError or a TlsException.
      invalid('cannot use ${_paths.keys.join(' with ')}: ${describeFailure(error)}');
    }
    contents = next;
    return true;
  }
}

// Decoding also removes a byte order mark.
String _tokenIn(List<Uint8List> file) => _checkToken(utf8.decode(file.single, allowMalformed: true).trim());

String _checkToken(String token) => RegExp(r'^[!-~]{1,4096}$').hasMatch(token)
    ? token
    : invalid('the token must be 1 to 4,096 printable ASCII characters; remove spaces and line breaks');
