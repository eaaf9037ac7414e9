using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using RaftKv.Hosting.Setup;

namespace RaftKv.Hosting.Running;

/// <summary>Selects a member's data directory, and keeps other instances on this machine from selecting the same default directory.</summary>
internal static class MemberDirectorySelector
{
    /// <summary>Creates a member in the selected directory, which stays reserved until the member has stopped.</summary>
    public static TMember CreateMember<TMember>(
        IServiceProvider provider, RaftKvOptions options, Func<KeyValueStoreOptions, TMember> create, Func<TMember, Task> getCompletion)
    {
        ILoggerFactory? loggerFactory = provider.GetService<ILoggerFactory>();
        StoreOptionsConverter converter = RaftKvOptionsValidator.CreateConverter(options, provider.GetService<IHostEnvironment>());
        DataDirectoryReservation? reservation = DataDirectoryReservation.CountDefaultDirectories(options) is > 1 and var defaultDirectoryCount
            ? DataDirectoryReservation.ReserveFirstFree(converter.CreateOptions(null).DataDirectory!, defaultDirectoryCount)
            : null;
        bool isDefaultDirectory = options.DataDirectory is null;
        options.DataDirectory ??= reservation?.Path;
        KeyValueStoreOptions convertedOptions = converter.CreateOptions(loggerFactory);
        if (convertedOptions.DataDirectory is { } directory)
            provider.GetRequiredService<UnusedStoreDetector>().Add(options, directory, isDefaultDirectory);
        TMember member = create(convertedOptions);
        if (reservation is not null)
            _ = getCompletion(member).ContinueWith(
                _ => reservation.Dispose(), default, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
        return member;
    }
}
