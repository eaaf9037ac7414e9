namespace RaftKv.Cli.Settings;

/// <summary>How much history is kept, and how often the rest is compacted.</summary>
/// <param name="RetainedRevisions">The number of revisions to keep, or 0 for no limit.</param>
/// <param name="RetentionTime">How long to keep revisions, or 0 for no limit.</param>
/// <param name="Interval">The time between compactions. It matches etcd, whose clients rely on the extra history between compactions.</param>
internal sealed record AutoCompactionSettings(long RetainedRevisions, TimeSpan RetentionTime, TimeSpan Interval)
{
    private static readonly TimeSpan RevisionModeInterval = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan PeriodicModeIntervalMax = TimeSpan.FromHours(1);

    /// <exception cref="SettingsException">The mode or the retention is invalid.</exception>
    public static AutoCompactionSettings FromFlags(FlagValues flags)
    {
        string mode = flags.GetText("auto-compaction-mode");
        if (mode is not ("periodic" or "revision" or ""))
            throw new SettingsException($"unknown auto-compaction-mode \"{mode}\"");
        string retention = flags.GetTextOrNull("auto-compaction-retention") ?? "0";
        long? numericRetention = GoFlagParser.ParseInteger(retention);
        if (mode == "revision" && numericRetention is { } revisions)
            return new AutoCompactionSettings(Math.Max(0, revisions), TimeSpan.Zero, RevisionModeInterval);
        // A number alone means hours.
        TimeSpan retentionTime = GoFlagParser.ParseDuration(numericRetention is null ? retention : $"{numericRetention}h")
            ?? throw new SettingsException($"error parsing auto-compaction-retention: \"{retention}\"; write hours, or a duration such as 30m");
        // In revision mode, etcd reads a duration's nanoseconds as the number of revisions, which in effect keeps everything.
        if (retentionTime <= TimeSpan.Zero || mode == "revision")
            return new AutoCompactionSettings(0, TimeSpan.Zero, TimeSpan.Zero);
        retentionTime = TimeSpan.FromTicks(Math.Max(retentionTime.Ticks, StoreOptionLimits.HistoryRetentionTicksMin));
        return new AutoCompactionSettings(0, retentionTime, retentionTime < PeriodicModeIntervalMax ? retentionTime : PeriodicModeIntervalMax);
    }
}
