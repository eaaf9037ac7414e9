using RaftKv.Raft.Membership;

namespace RaftKv.Raft;

/// <summary>Derives a <see cref="RaftRestore"/> in one pass over the stored entries, and rejects parts that cannot belong together.</summary>
internal static class StoredLogScanner
{
    public static RaftRestore Scan(
        HardState hardState, LogPosition logBase, Configuration baseConfiguration, IEnumerable<Entry> entries, LogIndex applied)
    {
        List<LogPosition> termRuns = [];
        List<ConfigurationEntry> configurations = [];
        LogPosition last = logBase;
        foreach (Entry entry in entries)
        {
            // A crash may come between storing a snapshot and deleting the entries that it includes.
            if (last == logBase && (entry.Index < logBase.Index || entry.Position == logBase))
                continue;
            if (entry.Index != last.Index.Next || entry.Term < last.Term)
            {
                throw new ArgumentException(
                    $"The stored entry {entry.Position} cannot follow {last}. Pass every entry after the log's base, in order. The loop must delete "
                    + "the entries that a PersistBatch replaces, and a log that conflicts with an installed snapshot.", nameof(entries));
            }
            if (termRuns.Count == 0 || entry.Term != last.Term)
                termRuns.Add(entry.Position);
            if (entry.Kind == EntryKind.Configuration)
            {
                if (!ConfigurationCodec.TryDecode(entry.Payload.Span, out Configuration configuration))
                    throw new ArgumentException($"The configuration in entry {entry.Position} is unreadable. Pass it unchanged.", nameof(entries));
                configurations.Add(new ConfigurationEntry(entry.Index, configuration));
            }
            last = entry.Position;
        }
        ThrowIfInconsistent(hardState, logBase, baseConfiguration, last, applied);
        return new RaftRestore
        {
            HardState = hardState,
            Base = logBase,
            Configuration = baseConfiguration,
            TermRuns = termRuns,
            Last = last.Index,
            Applied = applied,
            Configurations = configurations,
        };
    }

    private static void ThrowIfInconsistent(
        HardState hardState, LogPosition logBase, Configuration baseConfiguration, LogPosition last, LogIndex applied)
    {
        if (logBase.Index > LogIndex.Zero && baseConfiguration.Voters.IsEmpty)
        {
            throw new ArgumentException(
                $"The configuration at {logBase} has no voters. Store RaftCore.ConfigurationAt with each snapshot.", nameof(baseConfiguration));
        }
        if (hardState.Term < last.Term)
        {
            throw new ArgumentException(
                $"The stored term is {hardState.Term}, but the log ends at {last}. Store PersistBatch.HardState whenever it is not null.",
                nameof(hardState));
        }
        if (hardState.Commit > last.Index)
        {
            throw new ArgumentException(
                $"Entry {hardState.Commit} was committed, but the log ends at {last}. Pass all stored entries, and write each PersistBatch "
                + "atomically. If entries are lost, start with an empty disk and a new incarnation.", nameof(hardState));
        }
        if (applied < logBase.Index || applied > last.Index)
        {
            throw new ArgumentException(
                $"The state machine is at index {applied}, but the log can continue only from {logBase.Index} to {last.Index}. Load the latest "
                + "snapshot first, and pass all stored entries.", nameof(applied));
        }
    }
}
