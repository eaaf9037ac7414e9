using System.Diagnostics.CodeAnalysis;

namespace RaftKv.Cli.Settings;

/// <summary>The flags that an options class declares with <see cref="SettingAttribute.Flag"/>. Type and default are those of the option.</summary>
internal static class OptionsFlagBinder<[DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicProperties)] T>
    where T : class, new()
{
    private static IEnumerable<SettingDescriptor> Rows => SettingTable<T>.Rows.Where(static row => row.Attribute.Flag is not null);

    public static IEnumerable<FlagDefinition> All => Rows.Select(static row =>
    {
        (FlagKind kind, string defaultValue) = Describe(row.Property.GetValue(new T()));
        return new FlagDefinition(row.Attribute.Flag!, kind, defaultValue, row.Attribute.Help);
    });

    /// <summary>Sets the options from their flags.</summary>
    /// <exception cref="SettingsException">A time is invalid.</exception>
    public static T Apply(T options, FlagValues values)
    {
        foreach (SettingDescriptor row in Rows)
        {
            string flag = row.Attribute.Flag!;
            row.Property.SetValue(options, row.Type.Name switch
            {
                nameof(Boolean) => values.GetBool(flag),
                nameof(Int32) => (int)Math.Clamp(values.GetNumber(flag), 0, int.MaxValue),
                nameof(Int64) => values.GetNumber(flag),
                nameof(TimeSpan) => values.GetDuration(flag),
                nameof(DateTimeOffset) => FlagValues.ParseTime($"--{flag}", values.GetTextOrNull(flag)),
                _ => (object?)values.GetTextOrNull(flag),
            });
        }
        return options;
    }

    private static (FlagKind, string) Describe(object? defaultValue) => defaultValue switch
    {
        bool isOn => (FlagKind.Switch, isOn ? "true" : "false"),
        int or long => (FlagKind.Number, $"{defaultValue}"),
        TimeSpan { Minutes: 0, Seconds: 0, TotalHours: >= 1 } time => (FlagKind.Duration, $"{(long)time.TotalHours}h"),
        TimeSpan time => (FlagKind.Duration, FormattableString.Invariant($"{time.TotalSeconds}s")),
        _ => (FlagKind.Text, $"{defaultValue}"),
    };
}
