using RaftKv.Raft;

namespace RaftKv.Testing.Scenarios;

/// <summary>The numbered builds that simulated members can run. Each supports the log formats of the previous build, and a newer one.</summary>
internal static class SimulatedBuilds
{
    public const int First = 1;
    public const int Last = 3;

    /// <summary>The newest format that <see cref="KeyValueStateMachine"/> supports.</summary>
    public const int KeyValueFormatMax = Commands.MachineFormat.Newest;

    /// <summary>
    /// Returns a build's formats. The first build supports only the state machine's oldest format, and the last supports all formats.
    /// </summary>
    public static LogFormatRange Formats(int build, int machineMin, int machineMax)
    {
        if (machineMin < 1 || machineMax < machineMin || machineMax > LogFormat.NumberMax)
        {
            throw new InvalidOperationException(
                $"The workload's FormatMin is {machineMin} and its FormatMax {machineMax}: make them a range within 1 to {LogFormat.NumberMax}.");
        }
        build = Math.Clamp(build, First, Last);
        int machineFormat = build == Last ? machineMax : Math.Min(machineMin + build - First, machineMax);
        return new LogFormatRange(new LogFormat(First, machineMin), new LogFormat(build, machineFormat));
    }

    /// <summary>Returns the build that supports the given formats.</summary>
    public static int BuildNumberOf(LogFormatRange formats) => formats.Max.Library;

    /// <summary>Whether members of a build compare their states.</summary>
    public static bool ComparesStates(int build) => build > First;
}
