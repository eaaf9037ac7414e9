namespace RaftKv.Backups.Buckets;

/// <summary>
/// Joins the pages of one listing. The result is whole, or the listing fails: a restore would take a partial listing for an older state. Pages may
/// be empty or overlap, and some compatible services truncate a page without giving a token.
/// </summary>
/// <param name="messagePrefix">What has failed in an error, such as "Cannot list s3://bucket".</param>
internal sealed class BucketListing(string messagePrefix)
{
    // A healthy service returns empty pages while it skips deleted versions, of which there can be millions. It has no reason to repeat pages.
    private const int EmptyPagesMax = 1000;
    private const int RepeatedPagesMax = 16;

    private readonly List<string> _keys = [];
    private readonly HashSet<string> _seenNames = [];
    private readonly HashSet<string> _usedTokens = [];
    private (int Empty, int Repeated) _pagesSinceNewName;
    private string? _lastStartAfter;
    private bool _isSorted = true;

    /// <summary>The keys so far, each once.</summary>
    public IReadOnlyList<string> Keys => _keys;

    /// <summary>Adds a page, and returns where the next one begins: at a token, or after a key. Returns null if the listing is complete.</summary>
    /// <exception cref="TargetRefusedException">The listing cannot be completed.</exception>
    public (string? Token, string? StartAfter)? Add(BucketPage page)
    {
        CollectNames(page);
        // The token wins over the flag, because a needless request is harmless.
        if (!string.IsNullOrEmpty(page.NextToken) && _usedTokens.Add(page.NextToken))
        {
            return _pagesSinceNewName is { Empty: < EmptyPagesMax, Repeated: < RepeatedPagesMax }
                ? (page.NextToken, null)
                : throw Refusal($"has returned {_pagesSinceNewName.Empty + _pagesSinceNewName.Repeated} pages without a new name");
        }
        if (!page.IsTruncated)
            return null;
        if (!string.IsNullOrEmpty(page.NextToken))
            throw Refusal("repeats a continuation token");
        if (!_isSorted)
            throw Refusal("truncates an unsorted page without a continuation token");
        if (_keys.Count == 0 || _keys[^1] == _lastStartAfter)
            throw Refusal("truncates a page without a continuation token, and does not continue after the last name");
        return (null, _lastStartAfter = _keys[^1]);
    }

    private void CollectNames(BucketPage page)
    {
        int namesBefore = _seenNames.Count;
        _seenNames.UnionWith(page.Subfolders);
        foreach (string key in page.Keys.Where(_seenNames.Add))
        {
            _isSorted &= _keys.Count == 0 || string.CompareOrdinal(_keys[^1], key) < 0;
            _keys.Add(key);
        }
        if (_seenNames.Count > namesBefore)
            _pagesSinceNewName = default;
        else if (page.Keys.Count + page.Subfolders.Count == 0)
            _pagesSinceNewName.Empty++;
        else
            _pagesSinceNewName.Repeated++;
    }

    private TargetRefusedException Refusal(string fault) => new(
        $"{messagePrefix}: the service {fault}, so the listing is incomplete. Check the service and any proxy in front of it, or copy the files "
        + "to a folder and use that.");
}
