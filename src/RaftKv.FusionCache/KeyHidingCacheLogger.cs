using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Logging;
using ZiggyCreatures.Caching.Fusion;

namespace RaftKv.Caching;

/// <summary>
/// Keeps cache keys and tags, which often contain session IDs, out of the default log. FusionCache logs every call with its key at Information.
/// </summary>
internal sealed class KeyHidingCacheLogger(GuardedLogger<FusionCache> inner) : ILogger<FusionCache>
{
    private const string TemplateField = "{OriginalFormat}";

    private static readonly string[] ShownFields = ["CacheName", "CacheInstanceId", "CacheOperationId"];

    public bool IsEnabled(LogLevel logLevel) => inner.IsEnabled(Lower(logLevel));

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => inner.BeginScope(state);

    [SuppressMessage("Usage", "CA2254", Justification = "The template is one of FusionCache's constants.")]
    [SuppressMessage("Performance", "CA1848", Justification = "The template is one of FusionCache's constants.")]
    [SuppressMessage("Performance", "CA1873", Justification = "FusionCache calls this only after IsEnabled.")]
    public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
    {
        if (logLevel < LogLevel.Warning)
        {
            inner.Log(Lower(logLevel), eventId, state, exception, formatter);
            return;
        }
        ILookup<bool, KeyValuePair<string, object?>> fields =
            (state as IEnumerable<KeyValuePair<string, object?>> ?? []).ToLookup(static field => field.Key == TemplateField);
        object?[] values = [.. fields[false].Select(static field => ShownFields.Contains(field.Key) ? field.Value : "(hidden)")];
        inner.Log(logLevel, eventId, exception, fields[true].FirstOrDefault().Value as string, values);
    }

    private static LogLevel Lower(LogLevel level) => level == LogLevel.Information ? LogLevel.Debug : level;
}
