using Microsoft.Extensions.Hosting;

namespace RaftKv.Tests.Support;

/// <summary>Stops the hosts of test clusters.</summary>
public static class HostExtensions
{
    /// <summary>Stops a host whose member may have been removed. The host rethrows that removal if the member has already noticed it.</summary>
    public static async Task StopEvenIfRemovedAsync(this IHost host, CancellationToken cancellationToken = default)
    {
        try
        {
            await host.StopAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (RaftKvException failure) when (failure.Error == RaftKvError.Removed)
        {
            // The host has stopped its services before it throws.
        }
    }
}
