namespace RaftKv.Raft.Messages;

/// <summary>
/// Allocates the payloads of one message. Small payloads share an array, which is cheaper than an array for each. The shared array is kept small,
/// because any one payload keeps all of it alive.
/// </summary>
internal struct PayloadMemory
{
    private const int SharedBytesMax = 2048;
    private const int SmallBytesMax = 512;

    private byte[]? _shared;
    private int _used;

    /// <summary>Copies the next length-prefixed payload into memory that the message owns.</summary>
    /// <param name="reader">A reader positioned at the payload's length.</param>
    /// <param name="entriesLeft">How many entries are to be read, this one included.</param>
    public ReadOnlyMemory<byte> Copy(ref RaftWireReader reader, int entriesLeft)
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
