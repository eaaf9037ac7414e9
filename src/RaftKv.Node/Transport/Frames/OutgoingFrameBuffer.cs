using System.Buffers;
using System.Buffers.Binary;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Transport;

/// <summary>Frames ready to be sent, one after the other in one array that is reused. Not thread-safe.</summary>
internal sealed class OutgoingFrameBuffer(WireFormat format = default) : IBufferWriter<byte>
{
    private const int RetainedCapacityMax = 1024 * 1024;
    private const int InitialCapacityBytes = 16 * 1024;

    private byte[] _bytes = new byte[InitialCapacityBytes];
    private byte[] _compressionBuffer = [];
    private int _frameStart;
    private int _writtenCount;

    /// <summary>Whether a frame was begun and not ended.</summary>
    public bool HasOpenFrame { get; private set; }

    public WireFormat Format => format;

    public int Length => _writtenCount;

    /// <summary>The total size of the added messages, as measured by <see cref="EncodedSize"/>.</summary>
    public long TotalMessageBytes { get; private set; }

    public ReadOnlyMemory<byte> WrittenMemory => _bytes.AsMemory(0, _writtenCount);

    /// <summary>Starts a frame; the body is then written through <see cref="IBufferWriter{T}"/>.</summary>
    public void BeginFrame()
    {
        _frameStart = _writtenCount;
        EnsureFreeCapacity(PeerFrameCodec.HeaderBytes);
        _writtenCount += PeerFrameCodec.HeaderBytes;
        HasOpenFrame = true;
    }

    /// <summary>Ends a frame.</summary>
    public void EndFrame(FrameKind kind) => EndFrame(kind, format, int.MaxValue);

    /// <summary>Ends a frame in a format that was not known when it was begun. A long body is compressed if that saves enough.</summary>
    public void EndFrame(FrameKind kind, WireFormat negotiatedFormat, int compressionThresholdBytes)
    {
        HasOpenFrame = false;
        int bodyStart = _frameStart + PeerFrameCodec.HeaderBytes;
        if (_writtenCount - bodyStart >= compressionThresholdBytes && TryCompressBody(bodyStart))
            kind |= FrameCompression.CompressedFlag;
        PeerFrameCodec.WriteHeader(_bytes.AsSpan(_frameStart, _writtenCount - _frameStart), kind, negotiatedFormat);
    }

    /// <summary>Adds a message to the open frame, with a 4-byte length prefix.</summary>
    public void AddMessage(Message message)
    {
        int lengthPrefixOffset = _writtenCount;
        EnsureFreeCapacity(sizeof(uint));
        _writtenCount += sizeof(uint);
        MessageCodec.Write(message, this);
        BinaryPrimitives.WriteUInt32LittleEndian(_bytes.AsSpan(lengthPrefixOffset), (uint)(_writtenCount - lengthPrefixOffset - sizeof(uint)));
        TotalMessageBytes += _writtenCount - lengthPrefixOffset;
    }

    /// <summary>Returns a message's size including its length prefix.</summary>
    public static int EncodedSize(Message message) => sizeof(uint) + MessageCodec.Measure(message);

    public void AddFrame(FrameKind kind, ReadOnlySpan<byte> body)
    {
        BeginFrame();
        this.Write(body);
        EndFrame(kind);
    }

    public void Clear()
    {
        (_writtenCount, TotalMessageBytes, HasOpenFrame) = (0, 0, false);
        if (_bytes.Length > RetainedCapacityMax)
            _bytes = new byte[InitialCapacityBytes];
        if (_compressionBuffer.Length > RetainedCapacityMax)
            _compressionBuffer = [];
    }

    public void Advance(int count)
    {
        Invariant.Check(count >= 0 && count <= _bytes.Length - _writtenCount);
        _writtenCount += count;
    }

    public Memory<byte> GetMemory(int sizeHint = 0)
    {
        EnsureFreeCapacity(Math.Max(sizeHint, 256));
        return _bytes.AsMemory(_writtenCount);
    }

    public Span<byte> GetSpan(int sizeHint = 0)
    {
        EnsureFreeCapacity(Math.Max(sizeHint, 256));
        return _bytes.AsSpan(_writtenCount);
    }

    private bool TryCompressBody(int bodyStart)
    {
        Span<byte> body = _bytes.AsSpan(bodyStart, _writtenCount - bodyStart);
        if (_compressionBuffer.Length < body.Length)
            _compressionBuffer = new byte[body.Length];
        int compressedLength = FrameCompression.Compress(body, _compressionBuffer);
        if (compressedLength == 0)
            return false;
        _compressionBuffer.AsSpan(0, compressedLength).CopyTo(body);
        _writtenCount = bodyStart + compressedLength;
        return true;
    }

    private void EnsureFreeCapacity(int count)
    {
        if (_bytes.Length - _writtenCount < count)
            Array.Resize(ref _bytes, Math.Max(_bytes.Length * 2, _writtenCount + count));
    }
}
