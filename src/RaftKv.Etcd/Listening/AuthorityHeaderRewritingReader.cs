using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.InteropServices;

namespace RaftKv.Etcd.Listening;

/// <summary>
/// Applies <see cref="AuthorityHeaderRewriter"/> to an HTTP/2 connection's input. If the first request has a valid host, all later input passes
/// through unchanged.
/// </summary>
internal sealed class AuthorityHeaderRewritingReader(PipeReader inner) : PipeReader
{
    private const int FrameHeaderBytes = 9;
    private const byte HeadersFrameType = 1;
    private const byte PaddedFlag = 0x08;
    private const byte PriorityFlag = 0x20;

    private bool _isPassThrough;
    private bool _isPrefaceRead;
    private bool _isRepairing;
    private ReadOnlySequence<byte> _bufferGivenToCaller;

    // The number of bytes, from the start of the buffer, that were inspected and may be passed on. It exceeds the buffer's length while the rest of a
    // frame other than HEADERS is still arriving.
    private long _inspectedBytes;

    private static ReadOnlySpan<byte> Http2Preface => "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8;

    public override async ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        while (true)
        {
            ReadResult readResult = await inner.ReadAsync(cancellationToken).ConfigureAwait(false);
            if (TryForwardInspectedBytes(readResult, out ReadResult forwardedResult))
                return forwardedResult;
        }
    }

    public override bool TryRead(out ReadResult result)
    {
        while (inner.TryRead(out ReadResult readResult))
        {
            if (TryForwardInspectedBytes(readResult, out result))
                return true;
        }
        result = default;
        return false;
    }

    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        if (!_isPassThrough)
            _inspectedBytes -= _bufferGivenToCaller.Slice(0, consumed).Length;
        inner.AdvanceTo(consumed, examined);
    }

    public override void CancelPendingRead() => inner.CancelPendingRead();

    public override void Complete(Exception? exception = null) => inner.Complete(exception);

    public override ValueTask CompleteAsync(Exception? exception = null) => inner.CompleteAsync(exception);

    // Returns false if nothing can be passed on yet. The buffer has then been returned to the inner reader.
    private bool TryForwardInspectedBytes(ReadResult readResult, out ReadResult forwardedResult)
    {
        forwardedResult = readResult;
        if (_isPassThrough)
            return true;
        InspectFrames(readResult.Buffer);
        if (_isPassThrough || readResult.IsCompleted || readResult.IsCanceled)
        {
            _bufferGivenToCaller = readResult.Buffer;
            return true;
        }
        _bufferGivenToCaller = readResult.Buffer.Slice(0, Math.Min(_inspectedBytes, readResult.Buffer.Length));
        forwardedResult = new ReadResult(_bufferGivenToCaller, readResult.IsCanceled, readResult.IsCompleted);
        if (!_bufferGivenToCaller.IsEmpty)
            return true;
        inner.AdvanceTo(readResult.Buffer.Start, readResult.Buffer.End);
        return false;
    }

    private void InspectFrames(ReadOnlySequence<byte> buffer)
    {
        if (!_isPrefaceRead)
        {
            if (buffer.Length < Http2Preface.Length)
                return;
            _isPrefaceRead = true;
            _isPassThrough = !buffer.Slice(0, Http2Preface.Length).ToArray().AsSpan().SequenceEqual(Http2Preface);
            _inspectedBytes = Http2Preface.Length;
        }
        Span<byte> header = stackalloc byte[FrameHeaderBytes];
        while (!_isPassThrough && buffer.Length - _inspectedBytes >= FrameHeaderBytes)
        {
            buffer.Slice(_inspectedBytes, FrameHeaderBytes).CopyTo(header);
            int payloadLength = (header[0] << 16) | (header[1] << 8) | header[2];
            if (header[3] == HeadersFrameType)
            {
                // Hold back a HEADERS frame until it is complete.
                if (buffer.Length - _inspectedBytes - FrameHeaderBytes < payloadLength)
                    return;
                // Keep repairing after the first request. Later requests refer to its host by index, but send the host again once HPACK has evicted
                // it.
                _isRepairing |= TryRepairHeadersFrame(buffer.Slice(_inspectedBytes + FrameHeaderBytes, payloadLength), header[4]);
                _isPassThrough = !_isRepairing;
            }
            _inspectedBytes += FrameHeaderBytes + payloadLength;
        }
    }

    private static bool TryRepairHeadersFrame(ReadOnlySequence<byte> frame, byte flags)
    {
        int blockOffset = ((flags & PaddedFlag) != 0 ? 1 : 0) + ((flags & PriorityFlag) != 0 ? 5 : 0);
        if (blockOffset > frame.Length)
            return false;
        byte[] headerBlock = frame.Slice(blockOffset).ToArray();
        if (!AuthorityHeaderRewriter.TryRepair(headerBlock))
            return false;
        // Writing in place is safe: only this connection uses the buffers, and nothing else has read them yet.
        int offset = 0;
        foreach (ReadOnlyMemory<byte> part in frame.Slice(blockOffset))
        {
            headerBlock.AsSpan(offset, part.Length).CopyTo(MemoryMarshal.AsMemory(part).Span);
            offset += part.Length;
        }
        return true;
    }
}
