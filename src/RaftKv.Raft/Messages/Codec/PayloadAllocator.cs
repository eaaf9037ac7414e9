namespace RaftKv.Raft.Messages;

/// <summary>
/// Allocates the payloads of one message. Small payloads share an array, which is cheaper than an array for each. The shared array is kept small,
/// because any one payload keeps all of it alive.
/// </summary>
internal struct PayloadAllocator
{
    private const int SharedBufferBytesMax = 2048;
    private const int SmallPayloadBytesMax = 512;

    private byte[]? _sharedBuffer;
    private int _usedBytes;

    /// <summary>Copies the next length-prefixed payload into memory that the message owns.</summary>
    /// <param name="reader">A reader positioned at the payload's length.</param>
    /// <param name="entriesLeft">How many entries are to be read, this one included.</param>
    public ReadOnlyMemory<byte> CopyNextPayload(ref RaftWireReader reader, int entriesLeft)
    {
        int length = reader.PeekLength();
        if (length is 0 or > SmallPayloadBytesMax || (entriesLeft == 1 && _sharedBuffer is null))
            return reader.ReadLengthPrefixedBytes();
        if (_sharedBuffer is null || _usedBytes + length > _sharedBuffer.Length)
            (_sharedBuffer, _usedBytes) = (new byte[AppendBodyCodec.MeasurePayloads(reader, entriesLeft, SharedBufferBytesMax)], 0);
        Memory<byte> copy = _sharedBuffer.AsMemory(_usedBytes, length);
        reader.ReadLengthPrefixedBytes(copy.Span);
        _usedBytes += length;
        return copy;
    }
}
