using System.Buffers;

namespace RaftKv.Node.Transport;

/// <summary>Buffers a connection's unconsumed input. It grows with the bytes received, never with a length that the peer announces.</summary>
internal sealed class ReceiveBuffer
{
    private const int InitialCapacityBytes = 64 * 1024;
    private const int RetainedCapacityMax = 1024 * 1024;

    private byte[] _bytes = [];
    private int _unreadStart;
    private int _unreadEnd;

    public bool IsEmpty => _unreadStart == _unreadEnd;

    public ReadOnlySequence<byte> UnreadBytes => new(_bytes, _unreadStart, _unreadEnd - _unreadStart);

    /// <summary>Returns the free space to receive into. Call <see cref="AdvanceWritePosition"/> afterwards.</summary>
    public Span<byte> GetFreeSpan()
    {
        if (_unreadEnd == _bytes.Length)
        {
            byte[] targetBuffer = _unreadStart > _bytes.Length / 2 ? _bytes : new byte[Math.Max(InitialCapacityBytes, 2 * _bytes.Length)];
            _bytes.AsSpan(_unreadStart, _unreadEnd - _unreadStart).CopyTo(targetBuffer);
            (_bytes, _unreadStart, _unreadEnd) = (targetBuffer, 0, _unreadEnd - _unreadStart);
        }
        return _bytes.AsSpan(_unreadEnd);
    }

    public void AdvanceWritePosition(int count) => _unreadEnd += count;

    /// <summary>Consumes bytes from the start.</summary>
    public void Consume(long count)
    {
        _unreadStart += (int)count;
        if (_unreadStart < _unreadEnd)
            return;
        (_unreadStart, _unreadEnd) = (0, 0);
        if (_bytes.Length > RetainedCapacityMax)
            _bytes = new byte[InitialCapacityBytes];
    }
}
