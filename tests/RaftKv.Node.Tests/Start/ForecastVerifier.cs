using RaftKv.Node.Start;
using RaftKv.Storage;
using RaftKv.Storage.Disk;

namespace RaftKv.Node.Tests.Start;

/// <summary>Compares the forecast of <c>raftkv check</c> with a start.</summary>
internal static class ForecastVerifier
{
    // A forecast assumes the member's usual settings. These errors report others.
    private static readonly string[] WrongSettings =
        ["belongs to cluster", "belongs to node", "but Members also lists", "bootstrapped alone", "but the call also names"];

    /// <summary>Takes the steps of the tool. Returns null if the tool ends with the error that a start reports too.</summary>
    public static StartForecast? Read(IStorageDirectory root, string? logPath = null)
    {
        try
        {
            NodeIdentity? identity = IdentityFile.Read(root);
            bool isCustom = StartFactReader.RecordedLogPlace(identity) == LogPlace.CustomStore;
            using LogDirectory? folder = isCustom ? null : LogDirectory.Open(root, identity, identity?.ExternalLogLocation is null ? null : logPath);
            using ScratchLog? log = folder is null ? null : new(root, folder.LogFolder);
            return new StoppedMemberChecker(root, log, static store => KeyValueStateMachine.Open(store, new()).Dispose()).Forecast;
        }
        catch (Exception error) when (error is RaftKvException or StorageException)
        {
            return null;
        }
    }

    /// <summary>Describes a disagreement, or returns null.</summary>
    /// <param name="forecast">The result of <see cref="Read"/>.</param>
    /// <param name="settings">One of <see cref="RecordedStart.Settings"/>.</param>
    /// <param name="outcome">The start's error or status.</param>
    /// <param name="loggedPlan">The plan that the start has logged, or null after a refusal.</param>
    public static string? Compare(StartForecast? forecast, string settings, string outcome, string? loggedPlan)
    {
        // These settings replace the directory's state machine, or move its log.
        if (settings is "own-machine" or "LogDirectory" or "OpenLog" || WrongSettings.Any(text => outcome.Contains(text, StringComparison.Ordinal)))
            return null;
        if (forecast is null)
            return loggedPlan is null ? null : $"the check fails, but the start does: {loggedPlan}";
        bool hasOthers = settings == "peers" ? !forecast.IsMemberOne : settings is not ("alone" or "dialable" or "two");
        StartPlan plan = hasOthers ? forecast.WithOthers : forecast.Alone;
        bool agrees = plan switch
        {
            // A host never writes the file "second-cluster", and so does not read it.
            { Reason: StartReason.SecondCluster } when settings == "host" => true,
            { IsRefusal: true } => loggedPlan is null,
            _ when forecast.Dependencies.Contains("the custom log store") => true,
            { Action: StartAction.Bootstrap } => loggedPlan is "bootstrap" or "join" or "discover",
            { Action: StartAction.ListenFirst } => loggedPlan is not null,
            { Action: StartAction.FinishOperation } when loggedPlan is null => outcome.Contains("before the revision", StringComparison.Ordinal),
            _ => loggedPlan?.Replace(" (unknown members)", "", StringComparison.Ordinal) == plan.ToString(),
        };
        return agrees ? null : $"the forecast is {forecast}, but the start does: {loggedPlan ?? outcome}";
    }
}
