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
        : (uint)(freeList.PageCount + Math.Max(
            0, ReservePageCount + (_keepsHeadroom ? HeadroomPageCount : 0) + GrowthStepPages - freeList.FreeCount));

    /// <summary>Whether the last attempt to grow the file found the disk full.</summary>
    public bool IsDiskFull { get; private set; }

    /// <summary>Whether more than a quarter of the reserve is in use, because the file could not grow.</summary>
    public bool IsReserveLow => _reservePagesMax > 0 && AvailablePageCount < ReservePageCount - ReservePageCount / 4;

    /// <summary>Whether less than a quarter of the reserve is left, because the file could not grow.</summary>
    public bool IsReserveNearlyGone => IsDiskFull && AvailablePageCount < ReservePageCount / 4;

    /// <summary>The pages that can be allocated without growing the file, including the reserve.</summary>
    public long AvailablePageCount => AvailablePagesAtFileLength(file.LengthInPages);

    // The size of the reserve. Twice the page count covers the copies of two checkpoints, so a small store reserves little.
    private long ReservePageCount => Math.Min(_reservePagesMax, ReservePagesMin + 2L * freeList.PageCount);

    private long HeadroomPageCount => Math.Min(HeadroomBytesMax / file.PageSizeBytes, ReservePagesMin + freeList.PageCount / 2);

    private long GrowthStepPages => Math.Min(Math.Max(16, freeList.PageCount / GrowthDivisor), GrowthStepBytesMax / file.PageSizeBytes);

    /// <summary>The page count that the file should grow to, once half of the preallocated space is used. Otherwise 0.</summary>
    public uint GrowthTargetPageCount => _reservePagesMax > 0 && AvailablePageCount < ReservePageCount + GrowthStepPages / 2
        ? (uint)(file.LengthInPages + ReservePageCount + GrowthStepPages - AvailablePageCount)
        : 0;

    /// <summary>Ensures that there is space to allocate and write a number of pages.</summary>
    /// <param name="pageCount">The number of pages.</param>
    /// <param name="mayUseReserve">Whether the reserve may be used.</param>
    /// <exception cref="StorageFullException">There is no room for them.</exception>
    public void EnsureSpace(uint pageCount, bool mayUseReserve)
    {
        long missingPageCount = _reservePagesMax == 0 ? 0 : pageCount + ReservePageCount - AvailablePageCount;
        if (missingPageCount <= 0)
            return;
        if (TryGrow(file.LengthInPages + missingPageCount + GrowthStepPages) || TryGrow(file.LengthInPages + missingPageCount))
            return;
        if (!mayUseReserve || pageCount > AvailablePageCount)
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
        long missingPageCount = _reservePagesMax == 0
            ? 0
            : ReservePageCount + HeadroomPageCount - AvailablePagesAtFileLength(_pageCountAtLastCheck = file.LengthInPages);
        if (missingPageCount <= 0)
            return true;
        bool hasGrown = TryGrow(file.LengthInPages + missingPageCount + GrowthStepPages) || TryGrow(file.LengthInPages + missingPageCount);
        _pageCountAtLastCheck = file.LengthInPages;
        return hasGrown;
    }

    /// <summary>Estimates the fraction of the headroom that would remain after a write. Any thread may call it.</summary>
    public double HeadroomFractionAfterWrite(long bytes) =>
        _reservePagesMax == 0
            ? 1
            : (AvailablePagesAtFileLength(_pageCountAtLastCheck) - ReservePageCount - (bytes / file.PageSizeBytes)) / (double)HeadroomPageCount;

    /// <summary>Allocates consecutive pages, and ensures that the file has space for them.</summary>
    /// <exception cref="StorageFullException">There is no room for them; none was taken.</exception>
    public uint AllocateContiguous(uint pageCount, bool mayUseReserve)
    {
        EnsureSpace(pageCount, mayUseReserve);
        uint firstPage = freeList.TakeContiguous(pageCount);
        if (_reservePagesMax == 0 || firstPage + pageCount <= file.LengthInPages || TryGrow(firstPage + pageCount))
            return firstPage;
        for (uint page = firstPage; page < firstPage + pageCount; page++)
            freeList.ReturnUnpublishedPage(page);
        // Every free page must have space in the file.
        freeList.TrimTrailingFreePages();
        throw new StorageFullException($"{file.Name}: the device has no room for {pageCount} consecutive pages.");
    }

    private long AvailablePagesAtFileLength(long fileLengthInPages) => freeList.FreeCount + fileLengthInPages - freeList.PageCount;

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
