namespace RaftKv.Load.Reporting;

/// <summary>What a figure should be: by itself, or as a multiple of its peer's.</summary>
/// <param name="Bound">The limit.</param>
/// <param name="IsUpper">Whether less is better.</param>
/// <param name="IsRatio">Whether the limit is a multiple of the peer's figure.</param>
internal sealed record Target(double Bound, bool IsUpper, bool IsRatio)
{
    /// <summary>Whether every run has to reach it, and not only the median.</summary>
    public bool IsForEachRun { get; init; }

    /// <summary>The peer that a ratio refers to; null for the first.</summary>
    public string? Peer { get; init; }

    public static Target AtMost(double bound) => new(bound, IsUpper: true, IsRatio: false);

    public static Target AtLeast(double bound) => new(bound, IsUpper: false, IsRatio: false);

    public static Target RatioAtMost(double bound) => new(bound, IsUpper: true, IsRatio: true);

    public static Target RatioAtLeast(double bound) => new(bound, IsUpper: false, IsRatio: true);

    public bool IsMet(double measured, double peer) =>
        (IsRatio ? measured / peer : measured) is var value && IsUpper ? value <= Bound : value >= Bound;

    public string Text(string unit) =>
        $"{(IsUpper ? "at most" : "at least")} {Figure.Text(Bound, IsRatio ? $"x {Peer}" : unit)}{(IsForEachRun ? " in each run" : "")}";
}
