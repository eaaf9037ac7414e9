namespace RaftKv.Storage.Disk;

/// <summary>
/// An open file with random access. A crash can lose unflushed writes or tear them at sector boundaries, in any combination. Only <see cref="Flush"/>
/// makes them durable.
/// </summary>
/// <remarks>
/// Reads can run on any thread, concurrently with other reads and with writes to other ranges. Writes and <see cref="SetLength"/> are called by one
/// thread at a time, and so is <see cref="Flush"/>. A flush can run concurrently with a write. After a flush fails, the content on disk is unknown,
/// so every later call throws <see cref="StorageFailedException"/>.
/// </remarks>
public interface IStorageFile : IDisposable
{
    /// <summary>The file's name in its directory, for messages.</summary>
    string Name { get; }

    /// <summary>Length in bytes, as set by the last <see cref="SetLength"/> or extended by <see cref="Write"/>.</summary>
    long Length { get; }

    /// <summary>Fills <paramref name="destination"/> from <paramref name="offset"/>.</summary>
    /// <exception cref="StorageCorruptException">The file ends before the destination is full.</exception>
    /// <exception cref="StorageIoException">The device failed to read.</exception>
    void ReadExactly(long offset, Span<byte> destination);

    /// <summary>
    /// The end of the data that was ever written, if the platform reports it. All bytes from there to <see cref="Length"/> are zero. By default, it
    /// is the length.
    /// </summary>
    long WrittenEnd => Length;

    /// <summary>Writes bytes, and extends the file if necessary. They are not durable until <see cref="Flush"/> returns.</summary>
    /// <exception cref="StorageFullException">
    /// The disk is full. The content of the range is undefined, and the rest of the file is unchanged.
    /// </exception>
    /// <exception cref="StorageIoException">The device failed to write; the range written is undefined.</exception>
    void Write(long offset, ReadOnlySpan<byte> source);

    /// <summary>Sets the length, reserving the space where the platform can; new bytes read as zero.</summary>
    /// <exception cref="StorageFullException">The device has no room; the length is unchanged.</exception>
    void SetLength(long length);

    /// <summary>
    /// Waits until the previous call's range has been written to the device, and then starts writing this range. This shortens later flushes of this
    /// file and of others, but guarantees nothing. Call it on the writing thread. By default, it does nothing.
    /// </summary>
    /// <exception cref="StorageFailedException">This or an earlier write failed, and the file can no longer be used.</exception>
    void BeginWriteBack(long offset, long length)
    {
    }

    /// <summary>
    /// Hints that a range will not be read soon, so the system can evict it from its cache if it has been written back. By default, it does nothing.
    /// </summary>
    void Evict(long offset, long length)
    {
    }

    /// <summary>Makes all writes and length changes that completed before the call durable.</summary>
    /// <exception cref="StorageFailedException">This or an earlier flush failed, and the file can no longer be used.</exception>
    void Flush();
}
