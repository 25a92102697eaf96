"""What a caller without the inspect permission may see of a handler's exception."""

import unittest

import troupe
from troupe._handlers import public_text
from troupe.errors import Code, error_for


def caused(error: Exception, cause: Exception) -> Exception:
    error.__cause__ = cause
    return error


class PublicTextTest(unittest.TestCase):
    def test_only_the_text_that_a_handler_chose_is_public(self) -> None:
        secret, closed = OSError("hunter2"), troupe.FailedPreconditionError("closed")
        for error, text in (
            (secret, ""),
            (caused(OSError("failed"), closed), ""),
            (caused(troupe.FailedPreconditionError("closed"), secret), "closed"),
            (ExceptionGroup("hunter2", [secret, closed]), "closed"),
            (error_for(Code.NOT_FOUND, "hunter2"), ""),
            (error_for(Code.NOT_FOUND, "gone", "APPLICATION"), "gone"),
            (error_for(Code.NOT_FOUND, "gone, caused by hunter2", "APPLICATION", "gone"), "gone"),
        ):
            with self.subTest(repr(error)):
                self.assertEqual(public_text(error), text)


if __name__ == "__main__":
    unittest.main()
