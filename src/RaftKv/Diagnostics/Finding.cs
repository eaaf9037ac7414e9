namespace RaftKv.Diagnostics;

/// <summary>Something that is wrong with a cluster, and what to do about it.</summary>
/// <param name="Check">One of <see cref="CheckNames"/>. Scripts rely on these names.</param>
/// <param name="IsCritical">Whether requests are failing or data is at risk now. Otherwise the finding is a warning.</param>
/// <param name="Members">The names of the affected members. Empty if the finding concerns the whole cluster.</param>
/// <param name="Text">What was found.</param>
/// <param name="NextStep">What to do, with commands and settings between backticks.</param>
internal sealed record Finding(string Check, bool IsCritical, IReadOnlyList<string> Members, string Text, string NextStep)
{
    /// <summary>The name of the job, partition set or queue concerned, the key of the setting, or null.</summary>
    public string? Subject { get; init; }

    public string Severity => IsCritical ? "critical" : "warning";
}

/// <summary>The names of the checks.</summary>
internal static class CheckNames
{
    public const string Quorum = "quorum";
    public const string Member = "member";
    public const string Lag = "lag";
    public const string Flush = "flush";
    public const string Space = "space";
    public const string History = "history";
    public const string Alarm = "alarm";
    public const string Hash = "hash";
    public const string Certificate = "certificate";
    public const string Backup = "backup";
    public const string Object = "object";
    public const string Zone = "zone";
    public const string Job = "job";
    public const string Queue = "queue";
    public const string Partitions = "partitions";
    public const string Setting = "setting";
}
