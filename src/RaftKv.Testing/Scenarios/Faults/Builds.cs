using RaftKv.Raft;

namespace RaftKv.Testing.Scenarios;

/// <summary>
/// The builds that members of a simulated cluster may be of, by number: each speaks the log formats of the one before and a newer one.
/// </summary>
internal static class Builds
{
    public const int First = 1;
    public const int Last = 3;

    /// <summary>The newest format that <see cref="KeyValueStateMachine"/> speaks.</summary>
    public const int KeyValueFormatMax = Commands.MachineFormat.Newest;

    /// <summary>What a build speaks: the first the machine's oldest format alone, the last all that the library and the machine speak.</summary>
    public static LogFormatRange Formats(int build, int machineMin, int machineMax)
    {
        if (machineMin < 1 || machineMax < machineMin || machineMax > LogFormat.NumberMax)
        {
            throw new InvalidOperationException(
                $"The workload's FormatMin is {machineMin} and its FormatMax {machineMax}: make them a range within 1 to {LogFormat.NumberMax}.");
        }
        build = Math.Clamp(build, First, Last);
        int machine = build == Last ? machineMax : Math.Min(machineMin + build - First, machineMax);
        return new LogFormatRange(new LogFormat(First, machineMin), new LogFormat(build, machine));
    }

    /// <summary>Which build speaks as much as given.</summary>
    public static int Number(LogFormatRange formats) => formats.Max.Library;

    /// <summary>Whether members of a build compare their states.</summary>
    public static bool Compares(int build) => build > First;
}
