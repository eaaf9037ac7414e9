namespace RaftKv;

/// <summary>Declares an option's valid range and its flag of <c>raftkv serve</c>, for <see cref="OptionsPropertyTable{T}"/>.</summary>
[AttributeUsage(AttributeTargets.Property)]
internal sealed class SettingAttribute : Attribute
{
    /// <summary>The lowest valid value. Durations are in ticks.</summary>
    public long Min { get; set; } = long.MinValue;

    /// <summary>The highest valid value. Durations are in ticks.</summary>
    public long Max { get; set; } = long.MaxValue;

    /// <summary>Whether 0 is valid too.</summary>
    public bool AllowsZero { get; set; }

    /// <summary>The valid range as text for messages. By default the raw numbers are printed, which does not suit durations.</summary>
    public string? RangeText { get; set; }

    /// <summary>The server's flag, without dashes.</summary>
    public string? CommandLineFlag { get; set; }

    /// <summary>The flag's help text.</summary>
    public string HelpText { get; set; } = "";

    /// <summary>Returns the message for a value that is out of range, or null.</summary>
    public string? FindError(string name, object? value)
    {
        long? number = value switch { int intValue => intValue, long longValue => longValue, TimeSpan duration => duration.Ticks, _ => null };
        if (number is null || (number >= Min && number <= Max) || (AllowsZero && number == 0))
            return null;
        string defaultRangeText = Max != long.MaxValue ? $"between {Min} and {Max}" : Min <= 1 ? $"{Min} or more" : $"at least {Min}";
        return $"{name} is {value}, but must be {(AllowsZero ? "0 or " : "")}{RangeText ?? defaultRangeText}.";
    }
}
