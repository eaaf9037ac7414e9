namespace RaftKv.Storage.Pages;

/// <summary>A page number and the page's expected checksum. The checksum is stored in the pointer, never in the page itself.</summary>
/// <param name="PageNumber">The page number, or 0 for none. The page's offset is its number times the page size.</param>
/// <param name="Checksum">CRC-32C of the page; 0 while the page has not been written, see <see cref="PageTable"/>.</param>
internal readonly record struct PagePointer(uint PageNumber, uint Checksum)
{
    public static readonly PagePointer None;

    public bool IsNone => PageNumber == 0;
}
