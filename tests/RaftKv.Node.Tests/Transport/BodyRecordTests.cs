using System.Runtime.CompilerServices;

namespace RaftKv.Node.Tests.Transport;

/// <summary>Compares the frame bodies with bodies.txt, which release 0.11 has written.</summary>
/// <remarks>RAFTKV_REWRITE=1 rewrites the file. Any diff is a change of the wire format.</remarks>
public sealed class BodyRecordTests
{
    [Fact]
    public void Every_body_has_the_recorded_bytes_and_readings()
    {
        string[] record = [.. BodyRecord.Lines()];

        if (Environment.GetEnvironmentVariable("RAFTKV_REWRITE") == "1")
            File.WriteAllLines(RecordPath(), record);
        Assert.Equal(File.ReadAllLines(RecordPath()), record);
    }

    private static string RecordPath([CallerFilePath] string source = "") => Path.Combine(Path.GetDirectoryName(source)!, "bodies.txt");
}
