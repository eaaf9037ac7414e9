namespace RaftKv.Load.Overload;

/// <summary>
/// A patient caller beside a flood. For each document, it starts a deletion of the document's keys and then a put of its body, and awaits both.
/// If the put overtakes the deletion, both succeed but the document is missing.
/// </summary>
internal sealed class DocumentWorker(IKeyValueStore store, string prefix)
{
    private const int DocumentsPerSecond = 10;

    private readonly CallOutcomes _calls = new();
    private bool[] _isWritten = [];

    public async Task RunAsync(int seconds)
    {
        // Like the stopping token of a background service. Admission treats a call without a token differently.
        using CancellationTokenSource neverCanceled = new();
        _isWritten = new bool[DocumentsPerSecond * seconds];
        await OpenLoop.RunAsync(DocumentsPerSecond, seconds, number => ReplaceAsync(number, neverCanceled.Token));
    }

    public async Task<Report> CheckAsync()
    {
        RangeResult stored = await store.RangeAsync(KeyRange.Prefix(prefix));
        string[] written = [.. Enumerable.Range(0, _isWritten.Length).Where(number => _isWritten[number]).Select(BodyKey)];
        return new Report(written.Length, written.Except(stored.Items.Select(static item => item.KeyText)).Count(), _calls);
    }

    private string BodyKey(int number) => $"{prefix}{number}/body";

    private async Task ReplaceAsync(int number, CancellationToken token)
    {
        Task<bool> deletion = _calls.ObserveAsync(() => store.DeleteAsync(KeyRange.Prefix($"{prefix}{number}/"), token).AsTask());
        Task<bool> put = _calls.ObserveAsync(() => store.PutAsync(BodyKey(number), "text", token).AsTask());
        _isWritten[number] = await Task.WhenAll(deletion, put) is [true, true];
    }

    /// <summary>What became of the documents.</summary>
    /// <param name="Written">The documents for which both calls succeeded.</param>
    /// <param name="Missing">How many of the written documents are not stored.</param>
    /// <param name="Calls">The outcomes of all deletions and puts.</param>
    internal sealed record Report(int Written, int Missing, CallOutcomes Calls);
}
