"""Runs the HTTP/2 conformance suite h2spec against a node's gRPC ports. Start it with: ./run long h2spec"""

import os
import subprocess
from xml.etree import ElementTree

import claims
import etcd_api
import node

CASES = 146

# The cases that need not pass, by reason. h2spec sends plain HTTP requests, which a gRPC server rejects at once with a
# response that has only headers.
EXEMPT = {
    "needs a response with a body": [
        ("generic/2", "Sends a WINDOW_UPDATE frame on half-closed (remote) stream"),
        ("generic/2", "Sends a PRIORITY frame on half-closed (remote) stream"),
        ("http2/5.1.2", "Sends HEADERS frames that causes their advertised concurrent stream limit to be exceeded"),
        ("http2/6.5.3", "Sends multiple values of SETTINGS_INITIAL_WINDOW_SIZE"),
        ("http2/6.9.1", "Sends SETTINGS frame to set the initial window size to 1 and sends HEADERS frame"),
        ("http2/6.9.2", "Changes SETTINGS_INITIAL_WINDOW_SIZE after sending HEADERS frame"),
        ("http2/6.9.2", "Sends a SETTINGS frame for window size to be negative"),
    ],
    "passes only if the faulty frame arrives before the rejection has closed the stream": [
        ("http2/5.1", "half closed (remote): Sends a DATA frame"),
        ("http2/5.1", "half closed (remote): Sends a HEADERS frame"),
        ("http2/6.1", 'Sends a DATA frame on the stream that is not in "open" or "half-closed (local)" state'),
        ("http2/6.1", "Sends a DATA frame with invalid pad length"),
        ("http2/6.9", "Sends a WINDOW_UPDATE frame with a flow control window increment of 0 on a stream"),
        ("http2/6.9.1",
         "Sends multiple WINDOW_UPDATE frames increasing the flow control window to above 2^31-1 on a stream"),
        ("http2/8.1", "Sends a second HEADERS frame without the END_STREAM flag"),
        ("http2/8.1.2.1", "Sends a HEADERS frame that contains a pseudo-header field as trailers"),
        ("http2/8.1.2.6", 'Sends a HEADERS frame with the "content-length" header field which does not equal the DATA '
                          "frame payload length"),
        ("http2/8.1.2.6", 'Sends a HEADERS frame with the "content-length" header field which does not equal the sum '
                          "of the multiple DATA frames payload length"),
    ],
    "RFC 7540 wanted an error, but RFC 9113, section 5.1, allows discarding frames on a closed stream": [
        ("http2/5.1", "closed: Sends a DATA frame after sending RST_STREAM frame"),
        ("http2/5.1", "closed: Sends a HEADERS frame after sending RST_STREAM frame"),
        ("http2/5.1", "closed: Sends a DATA frame"),
        ("http2/5.1", "closed: Sends a HEADERS frame"),
    ],
    "a known deviation: nghttp2 takes the lower ID for a closed stream and discards the request without an error": [
        ("http2/5.1.1", "Sends stream identifier that is numerically smaller than previous"),
    ],
}


class H2specTest(node.NodeTest):
    def run_h2spec(self, address):
        """Returns the XML element of each case, by section and description."""
        host, port = address.rsplit(":", 1)
        report = os.path.join(self.directory, "report.xml")
        # A failing case waits for the whole timeout, in seconds. The exit code only says that some case failed.
        subprocess.run([os.environ["H2SPEC"], "--strict", "--timeout=3", "--host=" + host, "--port=" + port,
                        "--junit-report=" + report], stdout=subprocess.DEVNULL, timeout=600, check=False)
        cases = ElementTree.parse(report).iter("testcase")
        return {(case.get("package"), case.get("classname")): case for case in cases}

    def test_every_applicable_case_passes(self):
        n1 = self.start_node()
        self.assert_conforms(n1, n1.address)

    def test_so_it_does_on_etcds_port_which_checks_headers_itself(self):
        n1 = self.start_node(etcd_api.LISTEN)
        # Without the preface, a connection is HTTP/1.1 here, and gets an error in that protocol.
        self.assert_conforms(n1, n1.etcd_address, ("http2/3.5", "Sends invalid connection preface"))

    def assert_conforms(self, n1, address, *also_exempt):
        cases = self.run_h2spec(address)
        self.assertEqual(len(cases), CASES)
        exempt = {name for names in (*EXEMPT.values(), also_exempt) for name in names}
        self.assertEqual(exempt - cases.keys(), set(), "these exemptions name no case")
        # A case that failed or was skipped has a child. Its text lists what was expected, then what happened.
        failures = ["%s %s: %s\n%s" % (*name, case[0].tag, case[0].text)
                    for name, case in cases.items() if len(case) > 0 and name not in exempt]
        self.assertFalse(failures, "\n" + "\n".join(failures))
        self.assertEqual(n1.members(), {"n1": "ALIVE"})


if __name__ == "__main__":
    claims.main()
