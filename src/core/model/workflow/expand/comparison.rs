//! The template functions that compare. As in Go, they refuse to compare a text with a number or a boolean.
//!
//! Vars are always texts. The template engine's own `eq` would find that the var `3` differs from the number 3.

use gtmpl_ng::{FuncError, Template, Value, funcs};

/// Replaces the template engine's comparison functions with versions that refuse to compare a text with a number or a
/// boolean, as Go does.
pub(super) fn add_strict_comparisons(template: &mut Template) {
    template.add_func("eq", |args| funcs::eq(refuse_mixed_types(args)?));
    template.add_func("ne", |args| funcs::ne(refuse_mixed_types(args)?));
    template.add_func("lt", |args| funcs::lt(refuse_mixed_types(args)?));
    template.add_func("le", |args| funcs::le(refuse_mixed_types(args)?));
    template.add_func("gt", |args| funcs::gt(refuse_mixed_types(args)?));
    template.add_func("ge", |args| funcs::ge(refuse_mixed_types(args)?));
}

/// Checks that the arguments of a comparison do not mix a text with a number or a boolean, and returns them unchanged.
fn refuse_mixed_types(args: &[Value]) -> Result<&[Value], FuncError> {
    let has_text = args.iter().any(|arg| matches!(arg, Value::String(_)));
    let number_or_boolean = args
        .iter()
        .find(|arg| matches!(arg, Value::Number(_) | Value::Bool(_)));

    if has_text && let Some(value) = number_or_boolean {
        return Err(FuncError::Generic(format!(
            "a string cannot be compared with {value}; vars are strings, so write \"{value}\" in quotes"
        )));
    }
    Ok(args)
}
