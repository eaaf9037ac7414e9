using RaftKv.Commands;

namespace RaftKv.Machine;

/// <summary>The progress of a restore through the log. It is stored from the first piece until the last, so that any leader can resume.</summary>
internal sealed class LoadProgress
{
    /// <inheritdoc cref="LoadCommand.Source"/>
    public required ReadOnlyMemory<byte> Source { get; init; }

    /// <summary>The number of bytes applied so far.</summary>
    public long Offset { get; init; }

    /// <summary>The store's revision after those bytes. A different revision shows that another write has intervened.</summary>
    public long Revision { get; init; } = 1;

    /// <summary>The lowest position within that revision that the next key version may have.</summary>
    public int NextOrder { get; init; } = int.MaxValue;

    /// <summary>The beginning of an entry whose end is in the next piece.</summary>
    public ReadOnlyMemory<byte> PartialEntry { get; init; }

    public static LoadProgress? Decode(byte[]? blob)
    {
        if (blob is null)
            return null;
        FieldReader reader = new(blob);
        return new LoadProgress
        {
            Source = reader.Bytes(),
            Offset = reader.Varint(long.MaxValue),
            Revision = reader.Varint(long.MaxValue),
            NextOrder = (int)reader.Varint(int.MaxValue),
            PartialEntry = reader.Bytes(),
        };
    }

    public ReadOnlyMemory<byte> Encode() => FieldWriter.Write(writer =>
    {
        writer.Bytes(Source.Span);
        writer.Varint(Offset);
        writer.Varint(Revision);
        writer.Varint(NextOrder);
        writer.Bytes(PartialEntry.Span);
    });
}
