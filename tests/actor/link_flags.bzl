"""Lets a test see which system libraries a target links."""

def _link_flags_impl(ctx):
    inputs = ctx.attr.library[CcInfo].linking_context.linker_inputs.to_list()
    out = ctx.actions.declare_file(ctx.label.name + ".txt")
    ctx.actions.write(out, "".join([flag + "\n" for each in inputs for flag in each.user_link_flags]))
    return DefaultInfo(files = depset([out]), runfiles = ctx.runfiles(files = [out]))

link_flags = rule(
    doc = "Writes NAME.txt, with a line for each linker flag of the library and of its dependencies.",
    implementation = _link_flags_impl,
    attrs = {"library": attr.label(providers = [CcInfo])},
)
