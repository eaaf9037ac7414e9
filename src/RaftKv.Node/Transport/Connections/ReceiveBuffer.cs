using System.Buffers;

namespace RaftKv.Node.Transport;

/// <summary>Buffers a connection's unconsumed input. It grows with the bytes received, never with a length that the peer announces.</summary>
internal sealed class ReceiveBuffer
{
    private const int InitialBytes = 64 * 1024;
    private const int RetainedCapacityMax = 1024 * 1024;

    private byte[] _bytes = [];
    private int _start;
    private int _end;

    public bool IsEmpty => _start == _end;

    public ReadOnlySequence<byte> Unread => new(_bytes, _start, _end - _start);

    /// <summary>Returns the free space to receive into. Call <see cref="Advance"/> afterwards.</summary>
    public Span<byte> GetFreeSpan()
    {
        if (_end == _bytes.Length)
        {
            byte[] next = _start > _bytes.Length / 2 ? _bytes : new byte[Math.Max(InitialBytes, 2 * _bytes.Length)];
            _bytes.AsSpan(_start, _end - _start).CopyTo(next);
            (_bytes, _start, _end) = (next, 0, _end - _start);
        }
        return _bytes.AsSpan(_end);
    }

    public void Advance(int count) => _end += count;

    /// <summary>Consumes bytes from the start.</summary>
    public void Consume(long count)
    {
        _start += (int)count;
        if (_start < _end)
            return;
        (_start, _end) = (0, 0);
        if (_bytes.Length > RetainedCapacityMax)
            _bytes = new byte[InitialBytes];
    }
}
