"""Errors with a lasting cause and an unknown outcome, such as a handler's send to an unknown actor type.

Each keeps the class of its status code, by which programs catch it, unless that class promises that nothing was done.
"""

from . import errors


class InvalidArgumentInDoubtError(errors.InvalidArgumentError, errors.UnknownOutcomeError):
    pass


class NotFoundInDoubtError(errors.NotFoundError, errors.UnknownOutcomeError):
    pass


class FailedPreconditionInDoubtError(errors.FailedPreconditionError, errors.UnknownOutcomeError):
    pass


class OutOfRangeInDoubtError(errors.OutOfRangeError, errors.UnknownOutcomeError):
    pass


class AbortedInDoubtError(errors.AbortedError, errors.UnknownOutcomeError):
    pass


class AccessInDoubtError(errors.AccessError, errors.UnknownOutcomeError):
    pass


_CLASSES: dict[type[errors.TroupeError], type[errors.UnknownOutcomeError]] = {
    errors.InvalidArgumentError: InvalidArgumentInDoubtError,
    errors.NotFoundError: NotFoundInDoubtError,
    errors.FailedPreconditionError: FailedPreconditionInDoubtError,
    errors.OutOfRangeError: OutOfRangeInDoubtError,
    errors.AbortedError: AbortedInDoubtError,
    errors.AccessError: AccessInDoubtError,
}


def with_unknown_outcome(error: errors.TroupeError) -> errors.UnknownOutcomeError:
    return _CLASSES.get(type(error), errors.UnknownOutcomeError)(str(error), code=error.code, reason=error.reason)
