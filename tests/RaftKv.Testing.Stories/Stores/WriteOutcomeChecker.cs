using System.Globalization;
using System.Text;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Histories;

namespace RaftKv.Testing.Stores;

/// <summary>
/// Checks the Outcome property. A write that succeeded or was reported as <see cref="WriteOutcome.Applied"/> has happened exactly once. A write
/// reported as <see cref="WriteOutcome.NotApplied"/> has never happened, and any other at most once.
/// </summary>
internal sealed class WriteOutcomeChecker
{
    /// <summary>The prefix of the keys whose writes are checked here instead of in the history.</summary>
    public const string TrackedKeyPrefix = "~outcome/";

    private readonly List<TrackedWrite> _writes = [];

    public static bool IsTrackedKey(string key) => key.StartsWith(TrackedKeyPrefix, StringComparison.Ordinal);

    /// <summary>Replaces a change to one of these keys with a no-op, so that the history still has every revision.</summary>
    public static HistoryChange ReplaceTrackedChangeWithNoOp(HistoryChange change) =>
        IsTrackedKey(change.Key) ? new HistoryChange(change.Revision, TrackedKeyPrefix, null) : change;

    /// <summary>Returns the total number of puts to the keys under a prefix.</summary>
    public static long CountPuts(MvccReadTransaction view, string prefix)
    {
        KeyRange keys = KeyRange.Prefix(prefix);
        return view.Range(new RangeQuery { Key = keys.Start, RangeEnd = keys.End!.Value }).Items.Sum(pair => pair.Version);
    }

    /// <summary>Reads a key's value as a number. A missing key counts as 0.</summary>
    public static long ReadNumber(MvccReadTransaction view, string key) =>
        ReadNumber(view.Get(Encoding.UTF8.GetBytes(key)) is { } pair ? Encoding.UTF8.GetString(pair.Value.Span) : null);

    public static long ReadNumber(string? text) => text is null ? 0 : long.Parse(text, CultureInfo.InvariantCulture);

    /// <summary>Records the start of a write. Its outcome is unknown until the caller sets it.</summary>
    /// <param name="description">The write, for messages.</param>
    /// <param name="countApplied">Counts, from a member's final state, how often the write has happened.</param>
    public TrackedWrite TrackWrite(string description, Func<MvccReadTransaction, long> countApplied)
    {
        _writes.Add(new TrackedWrite(description, countApplied));
        return _writes[^1];
    }

    public IEnumerable<string> FindViolations(MvccReadTransaction view)
    {
        foreach (TrackedWrite write in _writes.Where(write => write.ShouldCheck()))
        {
            long appliedCount = write.CountApplied(view);
            if (appliedCount > (write.Outcome == WriteOutcome.NotApplied ? 0 : 1) || (appliedCount == 0 && write.Outcome == WriteOutcome.Applied))
                yield return $"wrong write outcome: {write.Description} was reported as {write.Outcome}, but was applied {appliedCount} times";
        }
    }

    internal sealed record TrackedWrite(string Description, Func<MvccReadTransaction, long> CountApplied)
    {
        public WriteOutcome Outcome { get; set; } = WriteOutcome.Unknown;

        /// <summary>
        /// Whether to check this write. False until the call has ended, and also if a diverged member may have given the caller a wrong response.
        /// </summary>
        public Func<bool> ShouldCheck { get; set; } = static () => false;
    }
}
