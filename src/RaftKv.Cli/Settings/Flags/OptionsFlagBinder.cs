using System.Diagnostics.CodeAnalysis;

namespace RaftKv.Cli.Settings;

/// <summary>
/// The flags that an options class declares with <see cref="SettingAttribute.CommandLineFlag"/>. Type and default are those of the option.
/// </summary>
internal static class OptionsFlagBinder<[DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicProperties)] T>
    where T : class, new()
{
    private static IEnumerable<SettingDescriptor> Descriptors =>
        OptionsPropertyTable<T>.Descriptors.Where(static descriptor => descriptor.Attribute.CommandLineFlag is not null);

    public static IEnumerable<FlagDefinition> FlagDefinitions => Descriptors.Select(static descriptor =>
    {
        (FlagKind kind, string defaultValue) = GetKindAndDefaultText(descriptor.Property.GetValue(new T()));
        return new FlagDefinition(descriptor.Attribute.CommandLineFlag!, kind, defaultValue, descriptor.Attribute.HelpText);
    });

    /// <summary>Sets the options from their flags.</summary>
    /// <exception cref="SettingsException">A time is invalid.</exception>
    public static T Apply(T options, FlagValues flags)
    {
        foreach (SettingDescriptor descriptor in Descriptors)
        {
            string flag = descriptor.Attribute.CommandLineFlag!;
            descriptor.Property.SetValue(options, descriptor.Type.Name switch
            {
                nameof(Boolean) => flags.GetBool(flag),
                nameof(Int32) => (int)Math.Clamp(flags.GetNumber(flag), 0, int.MaxValue),
                nameof(Int64) => flags.GetNumber(flag),
                nameof(TimeSpan) => flags.GetDuration(flag),
                nameof(DateTimeOffset) => FlagValues.ParseTimestamp($"--{flag}", flags.GetTextOrNull(flag)),
                _ => (object?)flags.GetTextOrNull(flag),
            });
        }
        return options;
    }

    private static (FlagKind, string) GetKindAndDefaultText(object? defaultValue) => defaultValue switch
    {
        bool isOn => (FlagKind.Switch, isOn ? "true" : "false"),
        int or long => (FlagKind.Number, $"{defaultValue}"),
        TimeSpan { Minutes: 0, Seconds: 0, TotalHours: >= 1 } duration => (FlagKind.Duration, $"{(long)duration.TotalHours}h"),
        TimeSpan duration => (FlagKind.Duration, FormattableString.Invariant($"{duration.TotalSeconds}s")),
        _ => (FlagKind.Text, $"{defaultValue}"),
    };
}
