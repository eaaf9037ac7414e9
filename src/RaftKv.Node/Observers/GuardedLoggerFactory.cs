using Microsoft.Extensions.Logging;

namespace RaftKv;

/// <summary>Gives guarded loggers to the components of other libraries that RaftKv runs, such as the etcd API's own web server.</summary>
internal sealed class GuardedLoggerFactory(ILoggerFactory inner) : ILoggerFactory
{
    public ILogger CreateLogger(string categoryName) => GuardedLogger.Create(inner, categoryName);

    public void AddProvider(ILoggerProvider provider) => inner.AddProvider(provider);

    public void Dispose()
    {
        // The application owns the inner factory.
    }
}
