using System.Globalization;
using System.Text;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Histories;

namespace RaftKv.Testing.Stores;

/// <summary>
/// The property Outcome: a write that returned or was reported as <see cref="WriteOutcome.Applied"/> has happened exactly once, one reported
/// as <see cref="WriteOutcome.NotApplied"/> never, and any other at most once.
/// </summary>
internal sealed class OutcomeLedger
{
    /// <summary>The prefix of all keys whose writes are judged here and not in the history.</summary>
    public const string Prefix = "~outcome/";

    private readonly List<Entry> _entries = [];

    public static bool Owns(string key) => key.StartsWith(Prefix, StringComparison.Ordinal);

    /// <summary>Replaces a change of these keys with one that changes nothing, so that the history still has every revision.</summary>
    public static HistoryChange Hide(HistoryChange change) => Owns(change.Key) ? new HistoryChange(change.Revision, Prefix, null) : change;

    /// <summary>How often the keys below a prefix were put, together.</summary>
    public static long Puts(MvccReadTransaction view, string prefix)
    {
        KeyRange keys = KeyRange.Prefix(prefix);
        return view.Range(new RangeQuery { Key = keys.Start, RangeEnd = keys.End!.Value }).Items.Sum(pair => pair.Version);
    }

    /// <summary>The number under a key; 0 without the key.</summary>
    public static long Number(MvccReadTransaction view, string key) =>
        Number(view.Get(Encoding.UTF8.GetBytes(key)) is { } pair ? Encoding.UTF8.GetString(pair.Value.Span) : null);

    public static long Number(string? text) => text is null ? 0 : long.Parse(text, CultureInfo.InvariantCulture);

    /// <summary>Records a write that begins. Its outcome is unknown until the caller sets another.</summary>
    /// <param name="what">The write, for messages.</param>
    /// <param name="times">Reads from a member's final state how often it has happened.</param>
    public Entry Begin(string what, Func<MvccReadTransaction, long> times)
    {
        _entries.Add(new Entry(what, times));
        return _entries[^1];
    }

    public IEnumerable<string> Judge(MvccReadTransaction view)
    {
        foreach (Entry entry in _entries.Where(entry => entry.IsJudged()))
        {
            long times = entry.Times(view);
            if (times > (entry.Outcome == WriteOutcome.NotApplied ? 0 : 1) || (times == 0 && entry.Outcome == WriteOutcome.Applied))
                yield return $"outcomes are true: {entry.What} was reported as {entry.Outcome}, and has happened {times} times";
        }
    }

    internal sealed record Entry(string What, Func<MvccReadTransaction, long> Times)
    {
        public WriteOutcome Outcome { get; set; } = WriteOutcome.Unknown;

        /// <summary>False until the call has ended, and if a member with a distorted state may have misled the caller.</summary>
        public Func<bool> IsJudged { get; set; } = static () => false;
    }
}
