using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;

namespace RaftKv.Etcd.Listening;

/// <summary>Applies <see cref="AuthorityHeaderRewriter"/> to the input of a connection that speaks HTTP/2. Other input passes unchanged.</summary>
/// <remarks>
/// The inner reader's buffer begins with the bytes that are cleared for the caller. The frames of one header block may follow, which are held back
/// until the block is complete. If it needs a repair, the caller gets new frames instead. It must consume all complete frames, as Kestrel does.
/// </remarks>
internal sealed class AuthorityHeaderRewritingReader(PipeReader inner) : PipeReader
{
    // Kestrel closes a connection before its headers reach this size, unless the application has raised the limit.
    private const int HeldBytesMax = 128 * 1024;

    // Null until the preface has arrived.
    private AuthorityHeaderRewriter? _rewriter;
    private bool _isPassThrough;

    // This exceeds the buffer's length while the rest of a frame without headers is still arriving.
    private long _clearedBytes;
    private int _heldBytes;
    private ReadOnlySequence<byte> _replacement;
    private ReadOnlySequence<byte> _buffer;

    private static ReadOnlySpan<byte> Http2Preface => "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8;

    private bool IsReplacementNext => _clearedBytes == 0 && !_replacement.IsEmpty;

    public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default) =>
        _isPassThrough ? inner.ReadAsync(cancellationToken) : ReadAndInspectAsync(cancellationToken);

    public override bool TryRead(out ReadResult result)
    {
        while (inner.TryRead(out ReadResult readResult))
        {
            if (TryForward(readResult, out result))
                return true;
        }
        result = default;
        return false;
    }

    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        if (IsReplacementNext)
        {
            _replacement = _replacement.Slice(consumed);
            inner.AdvanceTo(_buffer.GetPosition(_replacement.IsEmpty ? _heldBytes : 0));
            _heldBytes = _replacement.IsEmpty ? 0 : _heldBytes;
            return;
        }
        if (!_isPassThrough)
            _clearedBytes -= _buffer.Slice(0, consumed).Length;
        inner.AdvanceTo(consumed, examined);
    }

    public override void CancelPendingRead() => inner.CancelPendingRead();

    public override void Complete(Exception? exception = null) => inner.Complete(exception);

    public override ValueTask CompleteAsync(Exception? exception = null) => inner.CompleteAsync(exception);

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<ReadResult> ReadAndInspectAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            ReadResult readResult = await inner.ReadAsync(cancellationToken).ConfigureAwait(false);
            if (TryForward(readResult, out ReadResult forwardedResult))
                return forwardedResult;
        }
    }

    // Returns false if nothing can be passed on yet. The buffer has then been returned to the inner reader.
    private bool TryForward(ReadResult readResult, out ReadResult forwardedResult)
    {
        _buffer = readResult.Buffer;
        if (!_isPassThrough && _rewriter is null)
            InspectPreface();
        if (_rewriter is not null)
            InspectFrames(_rewriter);
        // What is still held back at the end of the input will never be complete.
        _isPassThrough |= readResult.IsCompleted && _replacement.IsEmpty;
        forwardedResult = _isPassThrough ? readResult : new ReadResult(
            IsReplacementNext ? _replacement : _buffer.Slice(0, Math.Min(_clearedBytes, _buffer.Length)), readResult.IsCanceled, isCompleted: false);
        if (_isPassThrough || readResult.IsCanceled || !forwardedResult.Buffer.IsEmpty)
            return true;
        inner.AdvanceTo(_buffer.Start, _buffer.End);
        return false;
    }

    private void InspectPreface()
    {
        byte[] start = _buffer.Slice(0, Math.Min(_buffer.Length, Http2Preface.Length)).ToArray();
        _isPassThrough = !Http2Preface.StartsWith(start);
        if (!_isPassThrough && start.Length == Http2Preface.Length)
            (_rewriter, _clearedBytes) = (new AuthorityHeaderRewriter(), start.Length);
    }

    private void InspectFrames(AuthorityHeaderRewriter rewriter)
    {
        Span<byte> header = stackalloc byte[Http2Frame.HeaderBytes];
        SequenceReader<byte> reader = new(_buffer);
        reader.Advance(Math.Min(_clearedBytes + _heldBytes, reader.Remaining));
        while (!_isPassThrough && _replacement.IsEmpty && reader.TryCopyTo(header))
        {
            Http2Frame frame = Http2Frame.Parse(header);
            if (_heldBytes == 0 && frame.Type != Http2Frame.HeadersType)
            {
                _clearedBytes += frame.TotalBytes;
                reader.Advance(Math.Min(frame.TotalBytes, reader.Remaining));
                continue;
            }
            // Leave it to Kestrel to refuse a block that is too large or is interrupted.
            _isPassThrough = _heldBytes + frame.TotalBytes > HeldBytesMax || (_heldBytes > 0 && frame.Type != Http2Frame.ContinuationType);
            if (_isPassThrough || reader.Remaining < frame.TotalBytes)
                return;
            ReadOnlySpan<byte> unread = reader.UnreadSpan;
            bool isContiguous = _heldBytes == 0 && unread.Length >= frame.TotalBytes;
            _heldBytes += frame.TotalBytes;
            reader.Advance(frame.TotalBytes);
            if (frame.EndsHeaders)
                ClearOrReplaceHeldFrames(rewriter, isContiguous ? unread[.._heldBytes] : _buffer.Slice(_clearedBytes, _heldBytes).ToArray());
        }
    }

    private void ClearOrReplaceHeldFrames(AuthorityHeaderRewriter rewriter, ReadOnlySpan<byte> frames)
    {
        if (rewriter.Repair(Http2Frame.JoinHeaderBlock(frames)) is { } repairedBlock)
            _replacement = new ReadOnlySequence<byte>(Http2Frame.ReplaceHeaderBlock(frames, repairedBlock));
        else
            (_clearedBytes, _heldBytes) = (_clearedBytes + _heldBytes, 0);
    }
}
