"""The shared libraries in the tarball, and the one in the .deb.

On Debian 12, no file of the tarball may need a glibc newer than 2.34, or a libgcc_s newer than GCC 11's. Four libraries
would:

  libarchive  arc4random_buf, 2.36   the CLI links it from libbsd
  libcrypt    arc4random_buf, 2.36   Debian's archive is relinked with libbsd
  libstdc++   arc4random, 2.36       Debian's archive is relinked with libbsd
  libgcc_s    _dl_find_object, 2.35  it comes from the system, where glibc itself needs it

libstdc++ stays shared because Debian has no static prometheus-cpp. glibc is not bundled, because it must match the
system's NSS modules. Debian 13's libraries need a newer glibc throughout, so there its version is only printed.
"""

import re
import tempfile
from pathlib import Path

import host
from host import DebianPackage, output_of
from tree import Tree


def relink(archive: Path, version_script: Path, target: Path) -> list[Path]:
    """Makes a shared library that takes arc4random from libbsd instead of glibc 2.36. Returns what it loads."""
    output_of("gcc", "-shared", "-shared-libgcc", "-s", "-o", target, f"-Wl,-soname,{target.name},-z,defs,-z,relro",
              f"-Wl,--version-script={version_script}", "-Wl,--whole-archive", archive, "-Wl,--no-whole-archive",
              "-lbsd", "-lm")
    target.chmod(0o644)
    return host.shared_libraries([target])


def link_libstdcxx(target: Path) -> list[Path]:
    archive, script = host.library_file("libstdc++.a"), host.library_file("libstdc++_pic.map")
    if archive is None or script is None:
        raise ValueError("the tarball needs the packages libstdc++-12-dev and libstdc++-12-pic; use ./run package")
    return relink(archive, script, target)


def link_libcrypt(target: Path) -> list[Path]:
    archive = host.library_file("libcrypt.a")
    if archive is None:
        raise ValueError("the tarball needs the package libcrypt-dev; use ./run package")
    with tempfile.NamedTemporaryFile("w", suffix=".map") as script:
        # The node calls only these two. bundle_libraries fails if a program needs another.
        script.write("XCRYPT_2.0 { global: crypt_rn; crypt_gensalt_rn; local: *; };")
        script.flush()
        return relink(archive, Path(script.name), target)


def bundle_unistring(tree: Tree, programs: list[Path]) -> DebianPackage:
    """Adds libunistring to the tree of the .deb, whose programs are in usr/bin. Returns the package that it is from.

    The .deb cannot depend on that package, because it must also install on Debian 13, which has only libunistring.so.5.
    The library stays a separate file, so that users can replace it, as the LGPL requires.
    """
    [library] = [each for each in host.shared_libraries(programs) if each.name.startswith("libunistring.")]
    tree.copy(f"usr/lib/troupe/{library.name}", library)
    for program in programs:
        output_of("patchelf", "--set-rpath", "$ORIGIN/../lib/troupe", program)
    return host.owners([library.resolve()])[0]


def bundle_libraries(tree: Tree, programs: list[Path], for_release: bool) -> list[DebianPackage]:
    """Adds all that the programs in the tree load, except glibc and libgcc_s. Returns the packages that it is from."""
    libraries = {library.name: library for library in host.shared_libraries(programs)}
    relinked = tree.path("lib/troupe/libstdc++.so.6")
    if for_release:
        libraries |= {library.name: library for library in link_libstdcxx(relinked)}
        libraries |= {library.name: library for library in link_libcrypt(relinked.with_name("libcrypt.so.1"))}
    del libraries["libgcc_s.so.1"]
    for name, library in libraries.items():
        if not relinked.with_name(name).exists():
            tree.copy(f"lib/troupe/{name}", library)
    for program in programs:
        # Unlike DT_RUNPATH, DT_RPATH also applies to what the bundled libraries load.
        output_of("patchelf", "--force-rpath", "--set-rpath", "$ORIGIN/../lib/troupe", program)
    # The archive lacks some symbols that the shared libstdc++ keeps for programs from old compilers.
    if missing := re.findall(r"^undefined symbol: .*", output_of("ldd", "--function-relocs", *programs), re.MULTILINE):
        raise ValueError("the tarball's libraries are incomplete:\n  " + "\n  ".join(missing))
    return host.owners(library.resolve() for library in libraries.values())
