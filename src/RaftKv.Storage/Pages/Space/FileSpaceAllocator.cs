namespace RaftKv.Storage.Pages;

/// <summary>
/// Preallocates file space, so that a change that could not be written later is rejected immediately. It also keeps a reserve for deletions and
/// checkpoints, so that a full disk can be cleared. Only the writer changes it, under its lock.
/// </summary>
/// <remarks>
/// Without a reserve, nothing is preallocated, and a checkpoint may find the disk full. That can also happen on file systems that do not reserve
/// space for a file's length or for overwrites.
/// </remarks>
internal sealed class FileSpaceAllocator(PageFile file, PageFreeList freeList, long reserveBytes)
{
    private const int GrowthDivisor = 16;
    private const long ReservePagesMin = 32;    // enough for a few root-to-leaf paths
    private const long GrowthStepBytesMax = 16 << 20;
    private const long HeadroomBytesMax = 32 << 20;

    private readonly long _reservePagesMax = (reserveBytes + file.PageSizeBytes - 1) / file.PageSizeBytes;

    private bool _keepsHeadroom;

    // The file's length at the last check of the headroom. Other threads use this copy, because the file may be closed.
    private long _pageCountAtLastCheck;

    /// <summary>The number of pages that the file may be truncated to.</summary>
    public uint TruncationPageCountMin => _reservePagesMax == 0
        ? freeList.PageCount
        : (uint)(freeList.PageCount + Math.Max(0, ReservePages + (_keepsHeadroom ? HeadroomPages : 0) + GrowthStepPages - freeList.FreeCount));

    /// <summary>Whether the last attempt to grow the file found the disk full.</summary>
    public bool IsDiskFull { get; private set; }

    /// <summary>Whether more than a quarter of the reserve is in use, because the file could not grow.</summary>
    public bool IsReserveLow => _reservePagesMax > 0 && AvailablePages < ReservePages - ReservePages / 4;

    // The size of the reserve. Twice the page count covers the copies of two checkpoints, so a small store reserves little.
    private long ReservePages => Math.Min(_reservePagesMax, ReservePagesMin + 2L * freeList.PageCount);

    private long HeadroomPages => Math.Min(HeadroomBytesMax / file.PageSizeBytes, ReservePagesMin + freeList.PageCount / 2);

    private long AvailablePages => AvailablePagesIn(file.LengthInPages);

    private long GrowthStepPages => Math.Min(Math.Max(16, freeList.PageCount / GrowthDivisor), GrowthStepBytesMax / file.PageSizeBytes);

    /// <summary>The page count that the file should grow to, once half of the preallocated space is used. Otherwise 0.</summary>
    public uint GrowthTargetPageCount => _reservePagesMax > 0 && AvailablePages < ReservePages + GrowthStepPages / 2
        ? (uint)(file.LengthInPages + ReservePages + GrowthStepPages - AvailablePages)
        : 0;

    /// <summary>Ensures that there is space to allocate and write a number of pages.</summary>
    /// <param name="pageCount">The number of pages.</param>
    /// <param name="fromReserve">Whether the reserve may be used.</param>
    /// <exception cref="StorageFullException">There is no room for them.</exception>
    public void EnsureSpace(uint pageCount, bool fromReserve)
    {
        long missingPages = _reservePagesMax == 0 ? 0 : pageCount + ReservePages - AvailablePages;
        if (missingPages <= 0)
            return;
        if (TryGrow(file.LengthInPages + missingPages + GrowthStepPages) || TryGrow(file.LengthInPages + missingPages))
            return;
        if (!fromReserve || pageCount > AvailablePages)
        {
            throw new StorageFullException(
                $"{file.Name}: the device has no room for {pageCount} more pages without using the space reserved for deletions.");
        }
    }

    /// <summary>Preallocates space, in addition to the reserve, for changes that were accepted but not applied yet.</summary>
    /// <returns>Whether the space is available.</returns>
    public bool TryPreallocateHeadroom()
    {
        _keepsHeadroom = true;
        long missingPages = _reservePagesMax == 0 ? 0 : ReservePages + HeadroomPages - AvailablePagesIn(_pageCountAtLastCheck = file.LengthInPages);
        if (missingPages <= 0)
            return true;
        bool hasGrown = TryGrow(file.LengthInPages + missingPages + GrowthStepPages) || TryGrow(file.LengthInPages + missingPages);
        _pageCountAtLastCheck = file.LengthInPages;
        return hasGrown;
    }

    /// <summary>Estimates the fraction of the headroom that would remain after a write. Any thread may call it.</summary>
    public double HeadroomFractionAfterWrite(long bytes) =>
        _reservePagesMax == 0 ? 1 : (AvailablePagesIn(_pageCountAtLastCheck) - ReservePages - (bytes / file.PageSizeBytes)) / (double)HeadroomPages;

    /// <summary>Allocates consecutive pages, and ensures that the file has space for them.</summary>
    /// <exception cref="StorageFullException">There is no room for them; none was taken.</exception>
    public uint AllocateContiguous(uint length, bool fromReserve)
    {
        EnsureSpace(length, fromReserve);
        uint firstPage = freeList.TakeContiguous(length);
        if (_reservePagesMax == 0 || firstPage + length <= file.LengthInPages || TryGrow(firstPage + length))
            return firstPage;
        for (uint page = firstPage; page < firstPage + length; page++)
            freeList.ReturnUnpublishedPage(page);
        // Every free page must have space in the file.
        freeList.TrimTrailingFreePages();
        throw new StorageFullException($"{file.Name}: the device has no room for {length} consecutive pages.");
    }

    private long AvailablePagesIn(long allocatedPages) => freeList.FreeCount + allocatedPages - freeList.PageCount;

    private bool TryGrow(long pageCount)
    {
        try
        {
            file.Grow((uint)pageCount);
            IsDiskFull = false;
        }
        catch (StorageFullException)
        {
            IsDiskFull = true;
        }
        return !IsDiskFull;
    }
}
