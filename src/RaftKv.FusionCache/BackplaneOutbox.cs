using ZiggyCreatures.Caching.Fusion.Backplane;

namespace RaftKv.Caching;

/// <summary>Sends notifications, and keeps those that fail for a later attempt. The other replicas then lose only the entries that changed.</summary>
/// <param name="putNotification">Writes a value to the backplane's key.</param>
internal sealed class BackplaneOutbox(Func<byte[], Task> putNotification)
{
    // With more unsent notifications than this, one empty notification replaces them all. It makes every replica reset its in-memory copies.
    private const int UnsentMessagesMax = 10_000;
    private const int ConcurrentPutsMax = 64;

    private readonly Dictionary<(string? Key, BackplaneMessageAction Action), BackplaneMessage> _unsentMessages = [];
    private bool _mustInvalidateAll;

    public async Task SendAsync(BackplaneMessage message)
    {
        try
        {
            await putNotification(BackplaneMessage.ToByteArray(message)).ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            lock (_unsentMessages)
            {
                // Fall back to a reset of all replicas. An invalid request, such as one with a huge cache key, would fail on every retry.
                if (_unsentMessages.Count >= UnsentMessagesMax || failure is InvalidRequestException)
                    _mustInvalidateAll = true;
                else if (!(_unsentMessages.GetValueOrDefault((message.CacheKey, message.Action))?.Timestamp > message.Timestamp))
                    _unsentMessages[(message.CacheKey, message.Action)] = message;
            }
            throw;
        }
    }

    /// <summary>Sends the failed notifications again. Throws if that fails too, and then keeps the rest. Calls must not overlap.</summary>
    public async Task ResendFailedAsync()
    {
        while (TakeBatch(out bool mustInvalidateAll) is var batch && (mustInvalidateAll || batch.Length > 0))
            await (mustInvalidateAll ? SendInvalidateAllAsync() : Task.WhenAll(batch.Select(SendAsync))).ConfigureAwait(false);
    }

    private BackplaneMessage[] TakeBatch(out bool mustInvalidateAll)
    {
        lock (_unsentMessages)
        {
            (mustInvalidateAll, _mustInvalidateAll) = (_mustInvalidateAll, false);
            if (mustInvalidateAll)
                _unsentMessages.Clear();
            BackplaneMessage[] batch = [.. _unsentMessages.Values.Take(ConcurrentPutsMax)];
            foreach (BackplaneMessage message in batch)
                _unsentMessages.Remove((message.CacheKey, message.Action));
            return batch;
        }
    }

    private async Task SendInvalidateAllAsync()
    {
        try
        {
            await putNotification([]).ConfigureAwait(false);
        }
        catch
        {
            lock (_unsentMessages)
                _mustInvalidateAll = true;
            throw;
        }
    }
}
