#!/usr/bin/env python3
"""One name, one type: no two types of the product share a name anywhere under troupe::, in whatever namespace or file.

A newcomer who searches for a name finds one thing. Types are class, struct, union, enum and using at namespace scope,
in anonymous namespaces, too; forward declarations, specialisations and members of classes do not count.
    tests/names_test.py [ROOT]         reads the product under ROOT (default: this checkout)
    tests/names_test.py --self-check   plants doubles and wants them found
"""

import pathlib
import re
import sys
import tempfile

LAYERS = ("actor", "cluster", "kvstore", "durable", "server", "clients/cpp", "support", "apps", "bench")
# Tests, and files that only tests use. A double name there misleads nobody who reads the product.
NOT_PRODUCT = re.compile(r"(_test|/fake_\w+|/test_\w+)\.(h|cc)$|/(testing|peers)/")

# Names that may stand for more than one type, each with its reason. An entry that has one type or none is stale and
# fails.
ALLOWED = {
    "Entry": "a row of the registry and an entry of a Raft log; no file knows both",
    "Message": "the messages of two protocols, swim::Message and raft::Message; no file knows both",
    "Node": "the node that a program embeds, and swim::Node, which is always written with its namespace",
    "ResultOf": "the alias that users write, and the machinery behind it in troupe::internal",
}

# The tokens that can begin or end a declaration or a scope. Tokens in between do not matter here.
TOKEN = re.compile(r"\[\[.*?\]\]|::|[A-Za-z_]\w*|[{}();=<>:,]", re.DOTALL)
NOISE = re.compile(
    r'//[^\n]*|/\*.*?\*/|R"(\w*)\(.*?\)\1"|"(?:\\.|[^"\\\n])*"|\'(?:\\.|[^\'\\\n])\'|^[ \t]*#(?:[^\n]*\\\n)*[^\n]*',
    re.DOTALL | re.MULTILINE)
KINDS = ("class", "struct", "union", "enum")


def types_of(text):
    """Yields name and line of each type that `text` defines at namespace scope under troupe."""
    text = NOISE.sub(lambda found: re.sub(r"[^\n]", " ", found.group()), text)
    tokens = [(found.group(), found.start()) for found in TOKEN.finditer(text) if not found.group().startswith("[[")]
    scopes = []  # for each open brace: the namespace that it opens, or None
    begin = 0  # where the declaration that is being read begins
    for i, (token, _) in enumerate(tokens):
        if token not in ("{", "}", ";"):
            continue
        at_namespace_scope = None not in scopes
        words = tokens[begin:i]
        begin = i + 1
        names = [word for word, _ in words]
        if token == "}":
            scopes.pop()
            continue
        if names[:1] == ["namespace"] or names[:2] == ["inline", "namespace"]:
            if token == "{":
                scopes.append("".join(names[names.index("namespace") + 1:]))
            continue
        if at_namespace_scope and scopes and scopes[0].split("::")[0] == "troupe":
            found = defined(words, token)
            if found is not None:
                yield found[0], text.count("\n", 0, found[1]) + 1
        if token == "{":
            scopes.append(None)


def defined(words, end):
    """The name, with its place, of the type that a declaration of these tokens before `end` defines; else None."""
    words = without_template(words)
    if not words:
        return None
    if words[0][0] == "using":
        return words[1] if len(words) > 2 and words[2][0] == "=" else None
    if words[0][0] not in KINDS or end != "{":
        return None
    words = words[2 if len(words) > 1 and words[1][0] in ("class", "struct") else 1:]
    # A base or an underlying type comes after a colon; a name with parts belongs to a class, one with <> specialises.
    head = []
    for word in words:
        if word[0] == ":":
            break
        head.append(word)
    names = [word for word, _ in head if word != "final"]
    if len(names) >= 4 and names[0] == "alignas":
        names = names[names.index(")") + 1:]
    if len(names) != 1:
        return None
    return next(word for word in head if word[0] == names[0])


def without_template(words):
    while words and words[0][0] == "template":
        depth = 0
        for i, (word, _) in enumerate(words):
            depth += (word == "<") - (word == ">")
            if depth == 0 and word == ">":
                words = words[i + 1:]
                break
        else:
            return []
    return words


def objections(root, allowed):
    places = {}
    read = 0
    for layer in LAYERS:
        for file in sorted((root / layer).rglob("*")):
            name = file.relative_to(root).as_posix()
            if file.suffix not in (".h", ".cc") or NOT_PRODUCT.search(name):
                continue
            read += 1
            for type_name, line in types_of(file.read_text()):
                places.setdefault(type_name, []).append(f"{name}:{line}")
    if read == 0:
        return [f"no sources found under {root}"], 0
    found = [f"{name} is more than one type: {', '.join(where)}"
             for name, where in sorted(places.items()) if len(where) > 1 and name not in allowed]
    found += [f"{name} needs no exception any more: take it out of ALLOWED"
              for name in sorted(allowed) if len(places.get(name, ())) < 2]
    return found, len(places)


SELF_CHECK = [
    # Each case: what it shows, the verdict, actor/a.h, kvstore/b.cc, the exceptions.
    ("two names", "clean", "namespace troupe { struct A {}; }", "namespace troupe { class B {}; }", {}),
    ("a double", "bad", "namespace troupe { struct A {}; }", "namespace troupe { class A final : public B {}; }", {}),
    ("an enum", "bad", "namespace troupe { enum class A : int { kX }; }", "namespace troupe { enum A { kX }; }", {}),
    ("an alias", "bad", "namespace troupe { using A = int; }", "namespace troupe { union A { int i; }; }", {}),
    ("an alias template", "bad", "namespace troupe { template <typename T, class U = B<T>> using A = T; }",
     "namespace troupe { struct [[nodiscard]] A {}; }", {}),
    ("a nested namespace", "bad", "namespace troupe::swim { struct A {}; }", "namespace troupe { struct A {}; }", {}),
    ("an anonymous namespace", "bad", "namespace troupe { struct A {}; }",
     "namespace troupe { namespace { struct A {}; } }", {}),
    ("one file", "bad", "", "namespace troupe { struct A {}; namespace raft { struct A {}; } }", {}),
    ("after a function", "bad", "namespace troupe { inline int F() { if (true) { return '{'; } return 1; } struct A {}; }",
     "namespace troupe { struct A {}; }", {}),
    ("a forward declaration", "clean", "namespace troupe { class A; enum class B : int; }",
     "namespace troupe { class A {}; enum class B : int { kX }; }", {}),
    ("a specialisation", "clean", "namespace troupe { template <typename T> struct A {}; }",
     "namespace troupe { template <> struct A<int> {}; }", {}),
    ("a member of a class", "clean", "namespace troupe { struct A {}; struct B { struct A {}; class C; }; }",
     "namespace troupe { class B::C {}; }", {}),
    ("a type in a function", "clean", "namespace troupe { struct A {}; }",
     "namespace troupe { void F() { struct A {}; } }", {}),
    ("comments and strings", "clean", "namespace troupe { struct A {}; }",
     "// namespace troupe { struct A {};\nconst char* k = \"namespace troupe { struct A {};\"; /* struct A {}; */", {}),
    ("another's namespace", "clean", "namespace troupe { struct A {}; }", "namespace rocksdb { struct A {}; }", {}),
    ("an exception", "clean", "namespace troupe { struct A {}; }", "namespace troupe { struct A {}; }", {"A": "why"}),
    ("a stale exception", "bad", "namespace troupe { struct A {}; }", "namespace troupe { struct B {}; }", {"A": "why"}),
]


def self_check():
    failed = 0
    for what, verdict, header, source, allowed in SELF_CHECK:
        with tempfile.TemporaryDirectory() as scratch:
            root = pathlib.Path(scratch)
            for name, text in (("actor/a.h", header), ("kvstore/b.cc", source), ("kvstore/b_test.cc", header + source)):
                (root / name).parent.mkdir(exist_ok=True)
                (root / name).write_text(text)
            found, _ = objections(root, allowed)
        if bool(found) != (verdict == "bad"):
            print(f"{what} should be {verdict}, but: {found or 'nothing found'}")
            failed = 1
    if not objections(pathlib.Path("/nonexistent"), {})[0]:
        print("an empty tree should be bad")
        failed = 1
    if not failed:
        print(f"{len(SELF_CHECK) + 1} planted trees were judged right")
    return failed


def main():
    if sys.argv[1:] == ["--self-check"]:
        return self_check()
    # Under Bazel this file is a link into the checkout.
    root = pathlib.Path(sys.argv[1]) if sys.argv[1:] else pathlib.Path(__file__).resolve().parent.parent
    found, names = objections(root, ALLOWED)
    for line in found:
        print(line)
    unexplained = [name for name, reason in ALLOWED.items() if not reason.strip()]
    for name in unexplained:
        print(f"{name} is in ALLOWED without a reason")
    print(f"{names} names of types read, {len(found)} objections")
    return 1 if found or unexplained else 0


if __name__ == "__main__":
    sys.exit(main())
