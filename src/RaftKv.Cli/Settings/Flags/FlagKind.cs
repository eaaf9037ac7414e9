namespace RaftKv.Cli.Settings;

/// <summary>The type of a flag's value.</summary>
internal enum FlagKind
{
    /// <summary>Any text.</summary>
    Text,

    /// <summary>A Boolean. On the command line, the flag without a value means true.</summary>
    Switch,

    /// <summary>A whole number.</summary>
    Number,

    /// <summary>A duration as Go writes it, such as 1h30m.</summary>
    Duration,

    /// <summary>URLs, separated by commas.</summary>
    Urls,

    /// <summary>One of a few words.</summary>
    Choice,

    /// <summary>An ignored flag, with or without a value after an equals sign.</summary>
    Ignored,
}
