//! Which keys and types a YAML document of another program has.

/// The type of a value.
#[derive(Clone, Copy)]
pub(super) enum Shape {
    Text,
    Number,
    Boolean,
    /// Not checked.
    Any,
    List(&'static Shape),
    /// With any keys.
    Map(&'static Shape),
    Fields(&'static [(&'static str, Shape)]),
    /// Like `Fields`, but an unknown key is kept, because a newer version may have it.
    OpenFields(&'static [(&'static str, Shape)]),
    /// kubeadm's flags: a map in v1beta3, and a list of names and values in v1beta4.
    Flags,
    /// A field that only this version of kubeadm's configuration has.
    OnlyIn(&'static str, &'static Shape),
}

pub(super) const TEXTS: Shape = Shape::List(&Shape::Text);

impl Shape {
    /// Completes "this must be …".
    pub(super) fn describe(self) -> &'static str {
        match self {
            Self::Text => "a text",
            Self::Number => "a whole number",
            Self::Boolean => "true or false",
            Self::List(_) => "a list",
            Self::Map(_) | Self::Fields(_) | Self::OpenFields(_) => "a map",
            Self::Any | Self::Flags | Self::OnlyIn(..) => "something else",
        }
    }
}
