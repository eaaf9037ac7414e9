using RaftKv.Raft;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Persistence;

/// <summary>Converts WAL entries to Raft entries.</summary>
internal static class WalEntryConverter
{
    public static Entry[] ToRaftEntries(List<WalEntry> walEntries)
    {
        Entry[] entries = new Entry[walEntries.Count];
        for (int i = 0; i < entries.Length; i++)
        {
            LogPosition position = new(new Term(walEntries[i].Tag), new LogIndex(walEntries[i].Index));
            entries[i] = new Entry(position, (EntryKind)walEntries[i].Kind, walEntries[i].Payload);
        }
        return entries;
    }
}
