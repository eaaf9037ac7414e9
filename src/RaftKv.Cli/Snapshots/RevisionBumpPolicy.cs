namespace RaftKv.Cli.Snapshots;

/// <summary>
/// Chooses how many revisions a restore skips. A fixed number would give two restores of one backup the same revisions and fencing tokens, so the
/// number grows with time, faster than a cluster writes.
/// </summary>
internal static class RevisionBumpPolicy
{
    // 100,000 revisions a second. Ten years of that are still far below 2^53, which JavaScript can represent.
    private const long TicksPerRevision = TimeSpan.TicksPerSecond / 100_000;

    // A single file records no time, and copying or downloading it resets its modification time. Any fixed date keeps the restores in order.
    private static readonly DateTimeOffset AssumedTimeOfFile = new(2025, 1, 1, 0, 0, 0, TimeSpan.Zero);

    /// <param name="restorePoint">The state in a backup folder, or null for a single file.</param>
    /// <param name="now">The current time.</param>
    public static long ForAge(RestorePoint? restorePoint, DateTimeOffset now) =>
        StoreRecovery.RevisionBump + (Math.Max(0, (now - (restorePoint?.NewestBackupTime ?? AssumedTimeOfFile)).Ticks) / TicksPerRevision);
}
