namespace RaftKv.Raft.Messages;

/// <summary>
/// Memory for the payloads of one message: small ones lie side by side in an array, which costs less than one for each. The last of them that is
/// kept keeps the array, so that is short.
/// </summary>
internal struct PayloadMemory
{
    private const int SharedBytesMax = 2048;
    private const int SmallBytesMax = 512;

    private byte[]? _shared;
    private int _used;

    /// <summary>Copies the next payload, which has its length before it: the copy is owned by whoever holds the message.</summary>
    /// <param name="reader">Stands before the payload's length.</param>
    /// <param name="entriesLeft">How many entries are to be read, this one included.</param>
    public ReadOnlyMemory<byte> Copy(ref WireReader reader, int entriesLeft)
    {
        int length = reader.NextLength();
        if (length is 0 or > SmallBytesMax || (entriesLeft == 1 && _shared is null))
            return reader.Bytes();
        if (_shared is null || _used + length > _shared.Length)
            (_shared, _used) = (new byte[AppendBody.MeasurePayloads(reader, entriesLeft, SharedBytesMax)], 0);
        Memory<byte> copy = _shared.AsMemory(_used, length);
        reader.Bytes(copy.Span);
        _used += length;
        return copy;
    }
}
