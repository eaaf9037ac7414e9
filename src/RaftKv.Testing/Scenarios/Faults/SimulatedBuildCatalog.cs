using RaftKv.Node.Persistence;
using RaftKv.Raft;

namespace RaftKv.Testing.Scenarios;

/// <summary>The numbered builds that simulated members can run. Each supports the log formats of the previous build, and a newer one.</summary>
internal static class SimulatedBuildCatalog
{
    public const int FirstBuild = 1;
    public const int LastBuild = 3;

    /// <summary>The newest format that <see cref="KeyValueStateMachine"/> supports.</summary>
    public const int KeyValueFormatMax = Commands.MachineFormat.Newest;

    /// <summary>
    /// Returns a build's formats. The first build supports only the state machine's oldest format, and the last supports all formats.
    /// </summary>
    public static LogFormatRange SupportedFormatsOf(int build, int machineFormatMin, int machineFormatMax)
    {
        if (machineFormatMin < 1 || machineFormatMax < machineFormatMin || machineFormatMax > LogFormat.NumberMax)
        {
            throw new InvalidOperationException(
                $"The workload's FormatMin is {machineFormatMin} and its FormatMax {machineFormatMax}: "
                    + $"make them a range within 1 to {LogFormat.NumberMax}.");
        }
        build = Math.Clamp(build, FirstBuild, LastBuild);
        int machineFormat = build == LastBuild ? machineFormatMax : Math.Min(machineFormatMin + build - FirstBuild, machineFormatMax);
        int libraryFormat = build == LastBuild ? LibraryFormatVersions.Max : build;
        return new LogFormatRange(new LogFormat(FirstBuild, machineFormatMin), new LogFormat(libraryFormat, machineFormat));
    }

    /// <summary>Whether members with a library format compare their states.</summary>
    public static bool SupportsStateComparison(int libraryFormat) => libraryFormat > FirstBuild;
}
