using RaftKv.Storage.Mvcc;

namespace RaftKv.Watch;

/// <summary>
/// A cache of <see cref="ChangedKeysPage"/>s, shared by the watches of one store that are catching up. Each watch then reads only the revisions that
/// match it. Thread-safe.
/// </summary>
/// <param name="bytesMax">The size limit. The least recently used page is evicted first.</param>
internal sealed class ChangedKeysCache(long bytesMax)
{
    private readonly Lock _lock = new();

    // Ordered from least to most recently used. A list suffices, because there are only dozens of pages. They do not overlap.
    private readonly List<ChangedKeysPage> _pages = [];
    private long _totalBytes;

    /// <summary>Gets the page that contains a revision, and reads it if it is not cached. A cached page may extend beyond the view.</summary>
    /// <returns>Whether the page had to be read.</returns>
    public bool GetOrRead(MvccReadTransaction view, long revision, out ChangedKeysPage page)
    {
        // The lock is held during the read, because a waiting thread most likely needs the same page.
        lock (_lock)
        {
            int index = _pages.FindLastIndex(cached => cached.StartRevision <= revision && revision < cached.EndRevisionExclusive);
            if (index >= 0)
            {
                _pages.Add(page = _pages[index]);
                _pages.RemoveAt(index);
                return false;
            }
            page = new ChangedKeysPage(
                view, revision, _pages.Select(cached => cached.StartRevision).Where(start => start > revision).Append(long.MaxValue).Min());
            if (!page.IsTooSmallToCache)
                Add(page);
            return true;
        }
    }

    private void Add(ChangedKeysPage page)
    {
        _pages.Add(page);
        for (_totalBytes += page.SizeBytes; _totalBytes > bytesMax; _pages.RemoveAt(0))
            _totalBytes -= _pages[0].SizeBytes;
    }
}
