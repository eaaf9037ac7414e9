namespace RaftKv.Hosting.Settings;

/// <summary>Why options cannot be created from some settings, or why a listener refused them.</summary>
/// <param name="Source">A <see cref="BoundOptions"/> or a <see cref="ListenerRefusal"/>.</param>
/// <param name="Message">The exception's message. It may quote secrets.</param>
/// <param name="Violations">One message for each violated rule.</param>
/// <param name="UnconvertibleName">The setting whose value the binder cannot convert, if that is the cause.</param>
internal sealed record SettingsFailure(object Source, string Message, HashSet<string> Violations, string? UnconvertibleName = null);

/// <summary>An options instance that the application binds to the configuration.</summary>
internal sealed record BoundOptions(Type ChangeTokenSourceType, string? Name)
{
    public override string ToString() => ChangeTokenSourceType.GenericTypeArguments[0].Name + (string.IsNullOrEmpty(Name) ? "" : $" '{Name}'");
}

/// <summary>Settings whose values together made a listener throw. The reason is redacted.</summary>
internal sealed record ListenerRefusal(IReadOnlyList<string> Names, SettingValues Values, string Reason);
