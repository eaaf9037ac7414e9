using ZiggyCreatures.Caching.Fusion;

namespace RaftKv.Caching;

/// <summary>
/// Marks the running factories that an invalidation concerns, because they may have read the data before it changed. FusionCache would store their
/// values after a removal of the key.
/// </summary>
internal sealed class RunningFactoryTracker(FusionCacheOptions options, CacheKeyLocker locker)
{
    private readonly string _tagKeyPrefix = options.CacheKeyPrefix + options.InternalStrings.TagCacheKeyPrefix;
    private readonly HashSet<RunningFactory> _factories = [];

    /// <summary>Call this before the factory reads anything, while FusionCache holds the key's lock.</summary>
    public RunningFactory Begin(string prefixedKey, string[]? tags)
    {
        RunningFactory factory = new(prefixedKey, tags ?? [], locker.WhenReleased(prefixedKey));
        lock (_factories)
            _factories.Add(factory);
        return factory;
    }

    /// <summary>Call this when the factory has ended. Unless it was invalidated, runs an action, and lets FusionCache store the outcome.</summary>
    /// <returns>Whether the outcome may be stored.</returns>
    public bool TryComplete(RunningFactory factory, Action shareOutcome)
    {
        lock (_factories)
        {
            factory.IsStoring = _factories.Contains(factory);
            if (factory.IsStoring)
                shareOutcome();
        }
        _ = ForgetWhenStoredAsync(factory);
        return factory.IsStoring;
    }

    /// <summary>Remove the entries only after the task has completed. It waits for values that are being stored, and never for a factory.</summary>
    public Task InvalidateKeyAsync(string key) => InvalidatePrefixedKeyAsync(options.CacheKeyPrefix + key);

    /// <inheritdoc cref="InvalidateKeyAsync"/>
    public Task InvalidateTagAsync(string tag) => tag == options.InternalStrings.ClearExpireTag || tag == options.InternalStrings.ClearRemoveTag
        ? InvalidateAllAsync()
        : InvalidateAsync(factory => factory.Tags.Contains(tag));

    /// <summary>Like <see cref="InvalidateKeyAsync"/>, for the key of a notification, which may be that of a tag.</summary>
    public Task InvalidatePrefixedKeyAsync(string prefixedKey) => prefixedKey.StartsWith(_tagKeyPrefix, StringComparison.Ordinal)
        ? InvalidateTagAsync(prefixedKey[_tagKeyPrefix.Length..])
        : InvalidateAsync(factory => factory.PrefixedKey == prefixedKey);

    /// <inheritdoc cref="InvalidateKeyAsync"/>
    public Task InvalidateAllAsync() => InvalidateAsync(static _ => true);

    private Task InvalidateAsync(Func<RunningFactory, bool> isConcerned)
    {
        lock (_factories)
        {
            _factories.RemoveWhere(factory => !factory.IsStoring && isConcerned(factory));
            return Task.WhenAll(_factories.Where(isConcerned).Select(static factory => factory.Stored));
        }
    }

    private async Task ForgetWhenStoredAsync(RunningFactory factory)
    {
        await factory.Stored.ConfigureAwait(false);
        lock (_factories)
            _factories.Remove(factory);
    }

    internal sealed class RunningFactory(string prefixedKey, string[] tags, Task stored)
    {
        public string PrefixedKey => prefixedKey;

        public string[] Tags => tags;

        /// <summary>Completes when FusionCache releases the key's lock, which it does right after it has stored the value.</summary>
        public Task Stored => stored;

        public bool IsStoring { get; set; }
    }
}
