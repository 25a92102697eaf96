"""Tells deploy/packaging which headers, archives and linker flags make up the public libraries."""

def _linker_inputs(info):
    inputs = info.linking_context.linker_inputs.to_list()
    archives = [library.static_library for each in inputs for library in each.libraries]
    return archives, [flag for each in inputs for flag in each.user_link_flags]

def _include_name(header, directories):
    """The name by which sources include the header: its path in the checkout, or below an include directory."""
    if header.is_source and not header.owner.package.startswith("include"):
        return header.short_path
    names = [header.path[len(directory) + 1:] for directory in directories if header.path.startswith(directory + "/")]
    return sorted(names + [header.short_path], key = len)[0]

def _library_files_impl(ctx):
    main = cc_common.merge_cc_infos(cc_infos = [library[CcInfo] for library in ctx.attr.libraries])
    testkit = ctx.attr.testkit[CcInfo]
    context = cc_common.merge_cc_infos(cc_infos = [main, testkit]).compilation_context

    headers = [file for file in context.headers.to_list() if file.extension == "h"]
    directories = context.system_includes.to_list()
    archives, flags = _linker_inputs(main)
    testkit_archives, testkit_flags = _linker_inputs(testkit)

    manifest = ctx.actions.declare_file(ctx.label.name + ".json")
    ctx.actions.write(manifest, json.encode({
        "headers": {_include_name(header, directories): header.path for header in headers},
        "libraries": {
            "troupe": {"archives": [file.path for file in archives], "flags": flags},
            "troupe-testkit": {
                "archives": [file.path for file in testkit_archives if file not in archives],
                "flags": [flag for flag in testkit_flags if flag not in flags],
            },
        },
    }))
    return DefaultInfo(files = depset([manifest] + headers + archives + testkit_archives))

library_files = rule(
    doc = "Writes NAME.json, and builds the files that it lists from the objects of the normal build.",
    implementation = _library_files_impl,
    attrs = {
        "libraries": attr.label_list(providers = [CcInfo]),
        "testkit": attr.label(providers = [CcInfo]),
    },
)
