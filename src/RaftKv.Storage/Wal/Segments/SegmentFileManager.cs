using System.Security.Cryptography;
using RaftKv.Storage.Disk;

namespace RaftKv.Storage.Wal;

/// <summary>
/// Prepares segment files, and recycles those that are no longer needed. One segment is prepared at a time, concurrently with other calls.
/// </summary>
internal sealed class SegmentFileManager(IStorageDirectory directory, WalOptions options)
{
    private const string DamagedCopySuffix = ".damaged";
    private const int CopyBufferBytes = 1 << 20;

    private readonly Lock _gate = new();
    private readonly List<string> _spareFileNames = [];
    private readonly HashSet<string> _damagedFiles = [];
    private volatile bool _isNearlyOutOfRoom;

    /// <inheritdoc cref="WriteAheadLog.IsNearlyOutOfRoom"/>
    public bool IsNearlyOutOfRoom => _isNearlyOutOfRoom;

    /// <summary>The files of earlier segments are deleted when they are released, instead of being reused.</summary>
    public long FirstReusableSegment { get; private set; }

    /// <summary>
    /// The size for new segments if the disk has the space. <see cref="WalOptions.SegmentBytes"/> is then only their minimum. 0 for a fixed size.
    /// </summary>
    public long PreferredSegmentBytes { get; set; }

    /// <summary>Forgets the spare files, and keeps no segment up to the given one as a spare.</summary>
    public void StopReusingSegments(long throughSequence)
    {
        using (Uninterruptible.Enter(_gate))
        {
            FirstReusableSegment = throughSequence + 1;
            _spareFileNames.Clear();
        }
    }

    /// <summary>Durably deletes the segment files outside an inclusive range. They must be closed, and must not be spares.</summary>
    public void DeleteSegmentsOutside(long firstSequence, long lastSequence) =>
        directory.DeleteMatchingDurably(
            name => WalSegmentHeader.TryParseFileName(name, out long sequence) && (sequence < firstSequence || sequence > lastSequence));

    /// <summary>Marks a damaged file to be deleted instead of reused, because the device may have caused the damage.</summary>
    public void MarkDamaged(string name)
    {
        using (Uninterruptible.Enter(_gate))
            _damagedFiles.Add(name);
    }

    /// <summary>Keeps an unneeded file for reuse as a segment. It deletes a damaged, erased or surplus file.</summary>
    public void RecycleOrDelete(string name)
    {
        bool isReusable;
        using (Uninterruptible.Enter(_gate))
        {
            isReusable = !_damagedFiles.Remove(name) && string.CompareOrdinal(name, WalSegmentHeader.FileName(FirstReusableSegment)) >= 0;
            if (isReusable && _spareFileNames.Count < options.SpareSegmentsMax)
            {
                _spareFileNames.Add(name);
                return;
            }
        }

        try
        {
            directory.Delete(name);
        }
        catch (StorageIoException error) when (IsFileInUseError(error))
        {
            // The file stays, as it would after a crash at this point. A damaged file is left for the next open to handle.
            using (Uninterruptible.Enter(_gate))
            {
                if (isReusable)
                    _spareFileNames.Insert(0, name);
            }
        }
    }

    /// <summary>
    /// Creates a segment whose name, header and space are durable. A reused file keeps its old records, but the new seed invalidates them.
    /// </summary>
    /// <exception cref="StorageFullException">The disk is full. The log is unchanged, and the call can be retried.</exception>
    public WalSegment PrepareDurableSegment(long logIdentity, long sequence, long neededBytes)
    {
        string name = WalSegmentHeader.FileName(sequence);
        IStorageFile file = ReuseOrCreateFile(name);
        // A small segment that cannot grow for one large batch is still the reserve for smaller ones.
        bool keepsFile = PreferredSegmentBytes > 0 && file.Length >= options.SegmentBytes;
        try
        {
            long length = Math.Max(options.SegmentBytes, (neededBytes + WalSegmentHeader.HeaderAreaBytes - 1) & -WalSegmentHeader.HeaderAreaBytes);
            if (PreferredSegmentBytes > length)
                length = Math.Max(length, ResizeIfPossible(file, PreferredSegmentBytes));
            if (file.Length != length)
                file.SetLength(length);
            keepsFile = false;
            _isNearlyOutOfRoom = directory.MeasureFreeBytes() < 2 * options.SegmentBytes;
            WalSegmentHeader header = new(logIdentity, sequence, length);
            byte[] headerArea = new byte[WalSegmentHeader.HeaderAreaBytes + WalRecordHeader.SizeBytes];
            header.Encode(headerArea.AsSpan(0, WalSegmentHeader.HeaderAreaBytes));
            file.Write(0, headerArea);
            FlushNewSegment(file);
            directory.Flush();
            return new WalSegment(header, file);
        }
        catch (StorageFullException) when (!keepsFile)
        {
            // Delete the file. Otherwise the next attempt would choose it over a spare file, and run out of space again.
            file.Dispose();
            directory.Delete(name);
            throw;
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }

    /// <summary>Copies a file to a name that the log ignores, unless that copy already exists.</summary>
    /// <returns>The copy's name; null when there is no such file.</returns>
    public string? CopyDamagedFile(string name)
    {
        string copyName = name + DamagedCopySuffix;
        if (directory.Exists(copyName) || !directory.Exists(name))
            return directory.Exists(copyName) ? copyName : null;
        string temporaryName = copyName + ".new";
        using (IStorageFile sourceFile = directory.Open(name))
        using (IStorageFile targetFile = AtomicFileWriter.CreateTemporary(directory, temporaryName))
        {
            BadSectorTolerantReader reader = new(sourceFile);
            byte[] buffer = new byte[CopyBufferBytes];
            for (long offset = 0; offset < sourceFile.Length; offset += CopyBufferBytes)
            {
                Span<byte> chunk = buffer.AsSpan(0, (int)Math.Min(CopyBufferBytes, sourceFile.Length - offset));
                reader.Read(offset, chunk);
                targetFile.Write(offset, chunk);
            }
            targetFile.Flush();
        }
        AtomicFileWriter.RenameDurably(directory, temporaryName, copyName, overwrite: false);
        return copyName;
    }

    /// <inheritdoc cref="WriteAheadLog.DeleteDamagedSegments"/>
    public IReadOnlyList<string> DeleteDamagedCopies() =>
        directory.DeleteMatchingDurably(static name => name.Contains(DamagedCopySuffix, StringComparison.Ordinal));

    public static long GenerateLogIdentity()
    {
        Span<byte> bytes = stackalloc byte[sizeof(long)];
        RandomNumberGenerator.Fill(bytes);
        return BitConverter.ToInt64(bytes);
    }

    // Returns the file's length afterward.
    private static long ResizeIfPossible(IStorageFile file, long length)
    {
        try
        {
            if (file.Length != length)
                file.SetLength(length);
            return length;
        }
        catch (StorageFullException)
        {
            return file.Length;
        }
    }

    // Flushes a new segment. Some file systems report a full disk only at the flush, as NFS does for quotas. That failure is recoverable, because the
    // file has no needed data and is not written again.
    private static void FlushNewSegment(IStorageFile file)
    {
        try
        {
            file.Flush();
        }
        catch (StorageFailedException error) when (error.InnerException is StorageFullException diskFullError)
        {
            throw new StorageFullException(diskFullError.Message, error);
        }
    }

    private IStorageFile ReuseOrCreateFile(string name)
    {
        string? spareName;
        using (Uninterruptible.Enter(_gate))
        {
            bool exists = directory.Exists(name);
            if (exists)
                _spareFileNames.Remove(name);
            spareName = exists ? name : _spareFileNames.LastOrDefault();
        }

        if (spareName == name)
            return directory.Open(name);
        return spareName is not null && TryRenameSpareFile(spareName, name) ? directory.Open(name) : directory.Create(name);
    }

    // Renames a spare file, or returns false if another program, such as a backup agent, has it open. The caller then creates a new file, and the
    // busy spare is tried last in future.
    private bool TryRenameSpareFile(string spareName, string name)
    {
        bool wasRenamed = true;
        try
        {
            directory.RenameNew(spareName, name);
        }
        catch (StorageIoException error) when (IsFileInUseError(error))
        {
            wasRenamed = false;
        }

        using (Uninterruptible.Enter(_gate))
        {
            _spareFileNames.Remove(spareName);
            if (!wasRenamed)
                _spareFileNames.Insert(0, spareName);
        }

        return wasRenamed;
    }

    private static bool IsFileInUseError(StorageIoException error) =>
        error.InnerException is { } cause && RetryingFileOperations.IsFileInUseError(cause);
}
