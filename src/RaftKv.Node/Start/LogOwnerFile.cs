using System.Buffers.Binary;
using System.Text;
using RaftKv.Storage;
using RaftKv.Storage.Disk;

namespace RaftKv.Node.Start;

/// <summary>The file <c>owner</c> of a log directory, which records the data directory that the log belongs to.</summary>
/// <remarks>
/// Magic ("RKLO") in 4 bytes, the incarnation in 8, the path in UTF-8, and the CRC-32C of these. It is called <c>owner.next</c> until the
/// identity in the data directory says that the log is here.
/// </remarks>
/// <param name="Incarnation">The incarnation in the data directory's identity.</param>
/// <param name="DataDirectory">Where the data directory was when the log was last used.</param>
/// <param name="IsMoveComplete">False while the files beside it may be an unfinished copy.</param>
internal sealed record LogOwnerFile(ulong Incarnation, string DataDirectory, bool IsMoveComplete)
{
    private const string FileName = "owner";
    private const string PendingFileName = "owner.next";
    private const string TemporaryFileName = "owner.new";
    private const int FixedFieldsBytes = 12;
    private const int FileBytesMax = 128 * 1024;

    private static ReadOnlySpan<byte> Magic => "RKLO"u8;

    /// <summary>Returns null if the file does not exist.</summary>
    /// <exception cref="StorageCorruptException">The file is damaged.</exception>
    public static LogOwnerFile? Read(IStorageDirectory directory)
    {
        if (Array.Find([FileName, PendingFileName], directory.Exists) is not { } name)
            return null;
        using IStorageFile file = directory.Open(name);
        byte[] bytes = new byte[Math.Min(file.Length, FileBytesMax)];
        file.ReadExactly(0, bytes);
        if (bytes.Length < FixedFieldsBytes + sizeof(uint) || !bytes.AsSpan().StartsWith(Magic)
            || BinaryPrimitives.ReadUInt32LittleEndian(bytes.AsSpan(^sizeof(uint))) != Crc32C.Compute(bytes.AsSpan(..^sizeof(uint))))
        {
            throw new StorageCorruptException(Path.Combine(directory.Path, name), 0,
                "the log's owner file, which identifies its data directory, is damaged");
        }
        string dataDirectoryPath = Encoding.UTF8.GetString(bytes.AsSpan(FixedFieldsBytes..^sizeof(uint)));
        return new LogOwnerFile(BinaryPrimitives.ReadUInt64LittleEndian(bytes.AsSpan(Magic.Length)), dataDirectoryPath, name == FileName);
    }

    /// <summary>Deletes the file durably.</summary>
    public static void Delete(IStorageDirectory directory)
    {
        foreach (string name in Array.FindAll([FileName, PendingFileName], directory.Exists))
            directory.Delete(name);
        directory.Flush();
    }

    /// <summary>Writes the file atomically.</summary>
    public void Write(IStorageDirectory directory)
    {
        byte[] bytes = [.. Magic, .. new byte[sizeof(ulong)], .. Encoding.UTF8.GetBytes(DataDirectory), .. new byte[sizeof(uint)]];
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(Magic.Length), Incarnation);
        BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(^sizeof(uint)), Crc32C.Compute(bytes.AsSpan(..^sizeof(uint))));
        AtomicFileWriter.Write(directory, TemporaryFileName, IsMoveComplete ? FileName : PendingFileName, bytes, overwrite: true);
        if (IsMoveComplete && directory.Exists(PendingFileName))
        {
            directory.Delete(PendingFileName);
            directory.Flush();
        }
    }
}
