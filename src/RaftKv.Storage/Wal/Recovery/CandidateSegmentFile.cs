using System.Runtime.ExceptionServices;
using RaftKv.Storage.Disk;

namespace RaftKv.Storage.Wal;

/// <summary>A file with a segment's name, which may not be a valid segment.</summary>
internal sealed class CandidateSegmentFile : IDisposable
{
    private const int HeaderCopyBytes = 64;

    private bool _hasHeader;
    private SegmentScanResult? _scanResult;
    private Thread? _readThread;
    private ExceptionDispatchInfo? _readAheadFailure;

    private CandidateSegmentFile(long sequence, IStorageFile file)
    {
        Sequence = sequence;
        File = file;
    }

    public long Sequence { get; }

    public IStorageFile File { get; }

    public WalSegmentHeader Header { get; private set; }

    /// <summary>The reason that the file is not a valid segment for its name, or null.</summary>
    public WalDamage? Damage { get; private set; }

    public bool IsValid => Damage is null;

    /// <summary>Whether the first record's position is all zeros, as in a segment that was prepared but not used.</summary>
    public bool IsFirstRecordZeroed { get; private set; }

    public static CandidateSegmentFile Open(IStorageDirectory directory, string name, long sequence)
    {
        CandidateSegmentFile candidate = new(sequence, directory.Open(name));
        try
        {
            candidate.ReadHeader();
            return candidate;
        }
        catch
        {
            candidate.Dispose();
            throw;
        }
    }

    /// <summary>Whether a crash interrupted the file's creation: it has no header, and only zeros after the header area.</summary>
    public bool IsPartlyCreated => !_hasHeader && HasNoRecords();

    public SegmentScanResult ReadRecords()
    {
        WaitForReadAhead();
        _readAheadFailure?.Throw();
        return _scanResult ??= SegmentScanner.Scan(File, Header);
    }

    /// <summary>Starts reading the records on a background thread. <see cref="ReadRecords"/> returns them or rethrows the error.</summary>
    public void StartReadAhead()
    {
        if (_scanResult is not null || _readThread is not null)
            return;
        _readThread = new Thread(ScanInBackground) { IsBackground = true, Name = "RaftKv log opening" };
        _readThread.Start();
    }

    public void Dispose()
    {
        WaitForReadAhead();
        File.Dispose();
    }

    private void WaitForReadAhead()
    {
        Uninterruptible.Join(_readThread);
        _readThread = null;
    }

    private void ScanInBackground()
    {
        try
        {
            _scanResult = SegmentScanner.Scan(File, Header);
        }
        catch (Exception e)
        {
            _readAheadFailure = ExceptionDispatchInfo.Capture(e);
        }
    }

    private bool HasNoRecords() =>
        File.Length <= WalSegmentHeader.HeaderAreaBytes
        || new BufferedSegmentReader(File, File.Length).SkipZeros(WalSegmentHeader.HeaderAreaBytes) == File.Length;

    private void ReadHeader()
    {
        byte[] headerArea = new byte[WalSegmentHeader.HeaderAreaBytes + WalRecordHeader.SizeBytes];
        new BadSectorTolerantReader(File).Read(0, headerArea.AsSpan(0, (int)Math.Min(headerArea.Length, File.Length)));
        if (!WalSegmentHeader.TryDecode(headerArea.AsSpan(0, HeaderCopyBytes), out WalSegmentHeader header, out int version)
            && !WalSegmentHeader.TryDecode(headerArea.AsSpan(WalSegmentHeader.SecondCopyOffset, HeaderCopyBytes), out header, out version))
        {
            SetDamage(WalDamageKind.UnreadableSegment, 0, "neither copy of the segment header is intact");
            return;
        }

        _hasHeader = true;
        Header = header;
        IsFirstRecordZeroed = headerArea.AsSpan(WalSegmentHeader.HeaderAreaBytes).IndexOfAnyExcept((byte)0) < 0;
        if (version != WalSegmentHeader.FormatVersion)
            SetDamage(
                WalDamageKind.NewerFormat, 0, $"the segment has format version {version}; the latest known is {WalSegmentHeader.FormatVersion}");
        else if (header.Sequence != Sequence)
            SetDamage(
                WalDamageKind.UnreadableSegment, 0, $"the segment has the number {header.Sequence} in its header, but {Sequence} in its file name");
        else if (File.Length < header.FileBytes)
            SetDamage(WalDamageKind.UnreadableSegment, File.Length, $"the file was truncated: it had {header.FileBytes} bytes");
    }

    private void SetDamage(WalDamageKind kind, long offset, string description) =>
        Damage = new WalDamage(kind, File.Name, offset, 0, description, [], LossIsKnown: false);
}
