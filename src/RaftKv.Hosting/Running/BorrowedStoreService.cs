using Microsoft.Extensions.Hosting;

namespace RaftKv.Hosting.Running;

/// <summary>Takes the place of <see cref="MemberLifetimeService"/> for a store that its creator opens and closes.</summary>
internal sealed class BorrowedStoreService : IHostedService
{
    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
}
