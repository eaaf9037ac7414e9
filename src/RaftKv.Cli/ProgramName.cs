namespace RaftKv.Cli;

/// <summary>The name under which the program was invoked, which may be the name of a link.</summary>
internal static class ProgramName
{
    private const string ProcCmdlinePath = "/proc/self/cmdline";

    // Read from /proc where possible, because the runtime reports the assembly's name or the link's target.
    public static string Current { get; } =
        File.Exists(ProcCmdlinePath) ? File.ReadAllText(ProcCmdlinePath).Split('\0')[0] : Environment.GetCommandLineArgs()[0];
}
