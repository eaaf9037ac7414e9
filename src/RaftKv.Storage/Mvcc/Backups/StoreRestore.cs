using RaftKv.Storage.Disk;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Receives the parts of a <see cref="StoreBackup"/> in any order, verifies the copy, and then replaces the directory's store with it. Until then,
/// the old store is unchanged, even after a crash.
/// </summary>
/// <remarks>The store of the directory must not be open when <see cref="Complete"/> is called.</remarks>
public sealed class StoreRestore : IDisposable
{
    internal const string TemporaryName = MvccStore.FileName + ".restore";

    private const int WriteBackIntervalBytes = 4 << 20;

    private readonly IStorageDirectory _directory;
    private readonly string _fileName;
    private IStorageFile? _file;
    private bool _isVerified;
    private long _writeBackOffset;

    private StoreRestore(IStorageDirectory directory, string name, IStorageFile? file)
    {
        _directory = directory;
        _fileName = name;
        _file = file;
    }

    /// <summary>Begins a restore in a directory, or resumes an interrupted one.</summary>
    /// <param name="directory">The store's directory.</param>
    /// <param name="length">The size of the copy, in bytes.</param>
    /// <param name="resume">Whether to keep the parts from an interrupted restore of the same backup.</param>
    public static StoreRestore Begin(IStorageDirectory directory, long length, bool resume = false)
    {
        ArgumentNullException.ThrowIfNull(directory);
        IStorageFile file = resume && directory.Exists(TemporaryName)
            ? directory.Open(TemporaryName)
            : AtomicFileWriter.CreateTemporary(directory, TemporaryName);
        try
        {
            if (file.Length != length)
                file.SetLength(length);
            return new StoreRestore(directory, TemporaryName, file);
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }

    /// <summary>Wraps a store file that was built from verified data and flushed, so that only <see cref="Complete"/> remains.</summary>
    internal static StoreRestore FromVerifiedFile(IStorageDirectory directory, string name) =>
        new(directory, name, file: null) { _isVerified = true };

    /// <summary>Writes a part of the copy. It is durable after the next <see cref="Flush"/>.</summary>
    public void Write(long offset, ReadOnlySpan<byte> piece)
    {
        GetOpenFile().Write(offset, piece);
        // The disk works while the next parts arrive, so the final flush has little left to do.
        long end = offset + piece.Length;
        if (end - _writeBackOffset < WriteBackIntervalBytes)
            return;
        GetOpenFile().BeginWriteBack(_writeBackOffset, end - _writeBackOffset);
        _writeBackOffset = end;
    }

    /// <summary>Makes the parts written so far durable, so that an interrupted restore can resume after them.</summary>
    public void Flush() => GetOpenFile().Flush();

    /// <summary>Flushes and verifies the copy, which can take long. The old store may still be open. Do not write more parts afterward.</summary>
    /// <exception cref="StorageCorruptException">The copy is damaged or incomplete; the old store is untouched.</exception>
    public void Verify()
    {
        IStorageFile file = GetOpenFile();
        file.Flush();
        file.Dispose();
        _file = null;
        DumpFileConverter.ConvertToStoreInPlace(_directory, _fileName);
        using (TreeStore copy = TreeStore.OpenExisting(_directory, _fileName, 1 << 20))
        {
            CheckReport report = new StoreIntegrityChecker(copy).Run();
            if (!report.IsClean)
                throw new StorageCorruptException(_fileName, 0, $"the copy is damaged: {report.Defects[0]}");
        }
        _isVerified = true;
    }

    /// <summary>Verifies the copy if necessary, and durably replaces the store with it.</summary>
    /// <exception cref="StorageCorruptException">The copy is damaged or incomplete; the old store is untouched.</exception>
    public void Complete()
    {
        if (!_isVerified)
            Verify();
        AtomicFileWriter.RenameDurably(_directory, _fileName, MvccStore.FileName, overwrite: true);
    }

    /// <summary>Ends the restore without replacing the store. A later restore can resume from the flushed parts.</summary>
    public void Dispose()
    {
        _file?.Dispose();
        _file = null;
    }

    private IStorageFile GetOpenFile()
    {
        ObjectDisposedException.ThrowIf(_file is null, this);
        return _file;
    }
}
