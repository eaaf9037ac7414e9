namespace RaftKv.Raft;

/// <summary>The formats that a build supports. It reads all of them, and writes the active one.</summary>
/// <param name="Min">The oldest supported format.</param>
/// <param name="Max">The newest supported format. Neither of its numbers is lower than in the oldest format.</param>
public readonly record struct LogFormatRange(LogFormat Min, LogFormat Max)
{
    /// <summary>The default range, which contains only 1.1.</summary>
    public static LogFormatRange First => new(LogFormat.First, LogFormat.First);

    /// <summary>Whether both formats are valid and in order.</summary>
    public bool IsValid => Min.IsValid && Max.IsValid && Max.IsAtLeast(Min);

    /// <summary>Whether the range contains a format.</summary>
    public bool Covers(LogFormat format) => format.IsAtLeast(Min) && Max.IsAtLeast(format);

    /// <summary>Whether the two ranges have a format in common.</summary>
    public bool Overlaps(LogFormatRange other) => Max.IsAtLeast(other.Min) && other.Max.IsAtLeast(Min);

    /// <summary>The range as text.</summary>
    public override string ToString() => Min == Max ? Min.ToString() : $"{Min} to {Max}";
}
