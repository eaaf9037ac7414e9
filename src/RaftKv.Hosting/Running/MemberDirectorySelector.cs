using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using RaftKv.Hosting.Setup;
using RaftKv.Node.Start;

namespace RaftKv.Hosting.Running;

/// <summary>Selects a member's data directory, and keeps other instances on this machine from selecting the same default directory.</summary>
internal static class MemberDirectorySelector
{
    /// <summary>Creates a member in the selected directory, which stays reserved until the member has stopped.</summary>
    public static TMember CreateMember<TMember>(
        IServiceProvider provider, RaftKvOptions options, Func<KeyValueStoreOptions, TMember> create, Func<TMember, Task> getCompletion)
    {
        ILoggerFactory? loggerFactory = provider.GetService<ILoggerFactory>();
        IHostEnvironment? environment = provider.GetService<IHostEnvironment>();
        StoreOptionsConverter converter = RaftKvOptionsValidator.CreateConverter(options, environment);
        NewStoreChecks checks = options.NewStoreChecks = NewStoreRule.CreateChecks(options, environment);
        // A reservation creates files, which a start that will be refused must not leave behind.
        DataDirectoryReservation? reservation = DataDirectoryReservation.CountDefaultDirectories(options) is > 1 and var count
            ? DataDirectoryReservation.ReserveFirstFree(converter.FindDataDirectory(), count, mayCreate: checks.DirectoryObjection is null)
            : null;
        options.DataDirectory ??= reservation?.Path;
        KeyValueStoreOptions convertedOptions = converter.CreateOptions(loggerFactory);
        convertedOptions.NewStoreChecks = checks;
        // Pasting any other directory would leave the member's data behind.
        options.MissingSettingsWarning = checks.MissingSettings is not null && convertedOptions.DataDirectory is { } directory
            ? NewStoreRule.DescribeSettings(options, directory)
            : checks.MissingSettings;
        TMember member = create(convertedOptions);
        if (reservation is not null)
            _ = getCompletion(member).ContinueWith(
                _ => reservation.Dispose(), default, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
        return member;
    }
}
