using System.Runtime.ExceptionServices;

namespace RaftKv.Backups;

/// <summary>
/// Reads one file of a target for a restore. After a failure it opens the file again, and continues where it stopped. Another thread may read the
/// beginning ahead of time.
/// </summary>
internal sealed class BackupDownload(IBackupTarget target, string name, BackupReadRetryPolicy retryPolicy, CancellationToken cancellationToken)
    : IDisposable
{
    /// <summary>The most that <see cref="ReadAhead"/> keeps in memory.</summary>
    public const int ReadAheadBytesMax = 512 * 1024;

    private const int SmallPieceBytes = 16 * 1024;
    private const int PieceBytes = 256 * 1024;

    private readonly Lock _lock = new();
    private readonly Queue<ReadOnlyMemory<byte>> _prefetchedPieces = new();
    private ExceptionDispatchInfo? _readAheadFailure;
    private BackupReadAttempt? _attempt;
    private Stream? _file;
    private byte[] _buffer = [];
    private long _fileOffset;
    private bool _hasReaderStarted;
    private bool _isAtEndOfFile;

    /// <summary>
    /// Reads the beginning of the file, unless <see cref="ReadPieces"/> has begun. A failure is kept, and thrown by <see cref="ReadPieces"/>.
    /// </summary>
    public void ReadAhead()
    {
        lock (_lock)
        {
            try
            {
                while (!_hasReaderStarted && !_isAtEndOfFile && _fileOffset < ReadAheadBytesMax)
                    _prefetchedPieces.Enqueue(
                        FillBuffer(new byte[Math.Min(ReadAheadBytesMax - _fileOffset, Math.Max(SmallPieceBytes, _fileOffset))]));
            }
            catch (Exception e)
            {
                _readAheadFailure = ExceptionDispatchInfo.Capture(e);
            }
        }
    }

    /// <summary>Returns the file's bytes. Each piece is valid until the next is requested.</summary>
    public IEnumerable<ReadOnlyMemory<byte>> ReadPieces()
    {
        lock (_lock)
            _hasReaderStarted = true;
        while (_prefetchedPieces.TryDequeue(out ReadOnlyMemory<byte> piece))
            yield return piece;
        _readAheadFailure?.Throw();
        for (bool isFirst = true; !_isAtEndOfFile; isFirst = false)
            yield return FillBuffer(isFirst ? new byte[PieceBytes] : _buffer);
    }

    /// <summary>Closes the file. Do not call it while another thread is reading ahead.</summary>
    public void Dispose()
    {
        BackupReadAttempt? attempt = _attempt;
        (_attempt, _file) = (null, null);
        attempt?.Dispose();
    }

    private ReadOnlyMemory<byte> FillBuffer(byte[] buffer)
    {
        _buffer = buffer;
        int filledBytes = 0;
        while (filledBytes < _buffer.Length && !_isAtEndOfFile)
        {
            int bytesRead = retryPolicy.RunWithRetries(
                () => ReadOnce(_buffer, filledBytes), () => $"Cannot read {name} at offset {_fileOffset}", cancellationToken);
            (filledBytes, _fileOffset, _isAtEndOfFile) = (filledBytes + bytesRead, _fileOffset + bytesRead, bytesRead == 0);
        }
        return _buffer.AsMemory(0, filledBytes);
    }

    private int ReadOnce(byte[] buffer, int bufferOffset)
    {
        try
        {
            _attempt ??= retryPolicy.BeginAttempt(cancellationToken);
            if (_file is null)
            {
                _file = _attempt.Open(target, name);
                Skip(_file, _fileOffset);
            }
            Stream file = _file;
            return _attempt.CallWithTimeout(() => file.Read(buffer, bufferOffset, buffer.Length - bufferOffset));
        }
        catch
        {
            // Replace the buffer, because an abandoned read may still write to it.
            _buffer = [.. buffer];
            Dispose();
            throw;
        }
    }

    private void Skip(Stream file, long count)
    {
        if (count > 0 && file.CanSeek)
        {
            _attempt!.CallWithTimeout(() => file.Seek(count, SeekOrigin.Begin));
            return;
        }
        byte[] discardBuffer = new byte[Math.Min(PieceBytes, count)];
        for (int bytesRead = 1; count > 0 && bytesRead > 0; count -= bytesRead)
            bytesRead = _attempt!.CallWithTimeout(() => file.Read(discardBuffer, 0, (int)Math.Min(discardBuffer.Length, count)));
    }
}
