namespace RaftKv.Hosting.Settings;

/// <summary>Why options cannot be created from some settings, or why a listener refused them.</summary>
/// <param name="Source">A <see cref="BoundOptions"/>, a <see cref="ListenerRefusal"/>, or the name of a setting that is not text.</param>
/// <param name="Message">The exception's message. It may quote secrets.</param>
/// <param name="Violations">One message for each violated rule.</param>
/// <param name="UnconvertibleName">The setting whose value the binder cannot convert, if that is the cause.</param>
/// <param name="IsDisqualifying">Whether the settings must not be published even if the options are invalid anyway.</param>
internal sealed record SettingsFailure(
    object Source, string Message, HashSet<string> Violations, string? UnconvertibleName = null, bool IsDisqualifying = false);

/// <summary>An options instance that the application binds to the configuration.</summary>
internal sealed record BoundOptions(Type ChangeTokenSourceType, string? Name)
{
    public override string ToString() => ChangeTokenSourceType.GenericTypeArguments[0].Name + (string.IsNullOrEmpty(Name) ? "" : $" '{Name}'");
}

/// <summary>Settings whose values together made a listener throw. The reason is redacted.</summary>
internal sealed record ListenerRefusal(IReadOnlyList<string> Names, SettingValues Values, string Reason);
