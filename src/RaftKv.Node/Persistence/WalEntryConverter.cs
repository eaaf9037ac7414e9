using RaftKv.Raft;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Persistence;

/// <summary>Converts WAL entries to Raft entries.</summary>
internal static class WalEntryConverter
{
    public static Entry[] ToRaftEntries(List<WalEntry> stored)
    {
        Entry[] entries = new Entry[stored.Count];
        for (int i = 0; i < entries.Length; i++)
        {
            LogPosition position = new(new Term(stored[i].Tag), new LogIndex(stored[i].Index));
            entries[i] = new Entry(position, (EntryKind)stored[i].Kind, stored[i].Payload);
        }
        return entries;
    }
}
