using RaftKv.Raft;

namespace RaftKv.Node.Persistence;

/// <summary>Commands without their payloads, as a witness stores them. Every other command of a node has at least an envelope.</summary>
internal static class StrippedEntries
{
    public static bool IsStripped(Entry entry) => entry is { Kind: EntryKind.Command, Payload.IsEmpty: true };

    /// <summary>Whether any of the entries is a command with its payload.</summary>
    public static bool HasPayloads(ReadOnlySpan<Entry> entries)
    {
        foreach (Entry entry in entries)
        {
            if (entry is { Kind: EntryKind.Command, Payload.IsEmpty: false })
                return true;
        }
        return false;
    }

    /// <summary>Returns the entries before the first stripped one.</summary>
    public static ReadOnlyMemory<Entry> TakeWhileWhole(ReadOnlyMemory<Entry> entries)
    {
        ReadOnlySpan<Entry> span = entries.Span;
        int count = 0;
        while (count < span.Length && !IsStripped(span[count]))
            count++;
        return entries[..count];
    }

    /// <summary>Returns the entries without the payloads of their commands.</summary>
    public static ReadOnlyMemory<Entry> Strip(ReadOnlyMemory<Entry> entries)
    {
        Entry[]? stripped = null;
        for (int i = 0; i < entries.Length; i++)
        {
            if (entries.Span[i] is { Kind: EntryKind.Command, Payload.IsEmpty: false } command)
                (stripped ??= entries.ToArray())[i] = new Entry(command.Position, EntryKind.Command, default);
        }
        return stripped ?? entries;
    }
}
