using System.Collections.Concurrent;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using ZiggyCreatures.Caching.Fusion;

namespace RaftKv.Caching;

/// <summary>Applies the options of Microsoft's <see cref="HybridCache"/> to FusionCache's entries: expiration, flags and size limits.</summary>
/// <param name="services">Provides the options.</param>
/// <param name="serializer">Measures immutable values.</param>
/// <param name="hasSizeLimit">Whether the memory cache needs the size of each entry.</param>
/// <param name="logger">Reports values that are not cached.</param>
internal sealed partial class HybridCacheEntryPolicy(IServiceProvider services, CacheValueSerializer serializer, bool hasSizeLimit, ILogger logger)
{
    // Null unless the application configures HybridCacheOptions. Applying the default limits would serialize immutable values too.
    private readonly HybridCacheOptions? _hybridOptions =
        services.GetServices<IConfigureOptions<HybridCacheOptions>>().Any() || services.GetServices<IPostConfigureOptions<HybridCacheOptions>>().Any()
            ? services.GetRequiredService<IOptions<HybridCacheOptions>>().Value
            : null;

    private readonly ConcurrentDictionary<(Type, string), bool> _loggedRefusals = new();

    public HybridCacheEntryFlags FlagsOf(HybridCacheEntryOptions? options) =>
        options?.Flags ?? _hybridOptions?.DefaultEntryOptions?.Flags ?? HybridCacheEntryFlags.None;

    public static HybridCacheEntryOptions OptionsOf(HybridCacheEntryContext context) => new()
    {
        Expiration = context.Expiration,
        LocalCacheExpiration = context.LocalCacheExpiration,
        Flags = context.Flags,
        LocalSize = context.LocalSize,
    };

    public bool AcceptsKey<T>(string key) =>
        (!string.IsNullOrWhiteSpace(key) && !(key.Length > _hybridOptions?.MaximumKeyLength))
        || LogOnceAndRefuseCaching<T>("its key is empty or longer than MaximumKeyLength");

    /// <summary>Sets the options with which a value is stored.</summary>
    /// <returns>False if the value must not be cached because of its size.</returns>
    public bool TryApplyOptions<T>(FusionCacheEntryOptions entryOptions, HybridCacheEntryOptions? options, T value)
    {
        if ((LifetimeOf(options) ?? LifetimeOf(_hybridOptions?.DefaultEntryOptions)) is { } lifetime)
            (entryOptions.Duration, entryOptions.MemoryCacheDuration) = (lifetime, null);
        bool isLocalWriteDisabled = FlagsOf(options).HasFlag(HybridCacheEntryFlags.DisableLocalCacheWrite);
        bool fitsSizeLimits = isLocalWriteDisabled
            || FitsSizeLimits(entryOptions, options?.LocalSize ?? _hybridOptions?.DefaultEntryOptions?.LocalSize, value);
        entryOptions.SkipMemoryCacheWrite |= isLocalWriteDisabled || !fitsSizeLimits;
        return fitsSizeLimits;
    }

    private static TimeSpan? LifetimeOf(HybridCacheEntryOptions? options) =>
        options?.Expiration < options?.LocalCacheExpiration ? options.Expiration : options?.LocalCacheExpiration ?? options?.Expiration;

    [LoggerMessage(307, LogLevel.Warning, "HybridCache does not cache a value of type {Type}, because {Reason}")]
    private static partial void LogRefused(ILogger logger, Type type, string reason, Exception? cause);

    private bool FitsSizeLimits<T>(FusionCacheEntryOptions entryOptions, long? localSize, T value)
    {
        entryOptions.Size = localSize ?? entryOptions.Size;
        bool needsSize = hasSizeLimit && localSize is null;
        if (!needsSize && _hybridOptions is null)
            return true;
        int size;
        try
        {
            size = value is SerializedValue serialized ? serialized.Bytes?.Length ?? 0 : value is null ? 0 : serializer.SizeOf(value);
        }
        catch (Exception failure)
        {
            // Serializers are application code, and can throw any exception. Cache the value anyway, unless a size limit requires its size.
            return !needsSize
                || LogOnceAndRefuseCaching<T>("its size is needed for SizeLimit, but it cannot be serialized. Add a serializer for it", failure);
        }
        entryOptions.Size = localSize ?? size;
        return !(size > _hybridOptions?.MaximumPayloadBytes)
            || LogOnceAndRefuseCaching<T>("it is larger than MaximumPayloadBytes");
    }

    private bool LogOnceAndRefuseCaching<T>(string reason, Exception? cause = null)
    {
        if (_loggedRefusals.TryAdd((typeof(T), reason), true))
            LogRefused(logger, typeof(T).BaseType == typeof(SerializedValue) ? typeof(T).GenericTypeArguments[0] : typeof(T), reason, cause);
        return false;
    }
}
