namespace RaftKv.Storage.Pages;

/// <summary>The kind of a page, stored in its byte 4. The pages of an overflow run have no header.</summary>
internal enum PageKind : byte
{
    None = 0,
    Leaf = 1,
    Branch = 2,
    FreeList = 3,
}
