using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;

namespace RaftKv.Etcd.Tests.Support;

/// <summary>Makes the same what two servers cannot have in common: ids, ports, terms, log positions, sizes and times.</summary>
internal static partial class Response
{
    public static string Normalize(string output, TestServer server)
    {
        output = output.Replace($":{server.Port}", ":PORT", StringComparison.Ordinal);
        string text = Encoding.UTF8.GetString(Encoding.Latin1.GetBytes(output));
        if (text.Any(letter => letter is '\uFFFD' or < '\t'))
            return Escape(BinaryTerm().Replace(BinaryId().Replace(output, "<id>"), "$1<term>"));
        // The client's own log.
        text = string.Join('\n', text.Split('\n').Where(line => !line.StartsWith("{\"level\":", StringComparison.Ordinal)));
        text = BoxCorner().Replace(text.Replace('─', '-').Replace('│', '|'), "+");
        text = Position().Replace(text, "$1N");
        text = Remaining().Replace(text, "$1N");
        text = StatusLine().Replace(text, ", SIZE, $1, N, N, N, ");
        text = StatusRow().Replace(text, "| SIZE | $1 | N | N | N |");
        text = Took().Replace(text, "TIME");
        text = MemberPadding().Replace(Id().Replace(text, "ID"), "Member ID");
        return TableRule().Replace(TableBlanks().Replace(text, " "), "+-");
    }

    private static string Escape(string bytes) => string.Concat(bytes.Select(letter =>
        letter is >= ' ' and < '\x7F' ? letter.ToString() : string.Create(CultureInfo.InvariantCulture, $"\\x{(int)letter:x2}"))) + "\n";

    [GeneratedRegex(@"(?i)(raft_?(?:term|index|appliedIndex)""?\s*:|""dbSize(?:InUse)?""\s*:) ?\d+")]
    private static partial Regex Position();

    // Of the thousand seconds that leases get here.
    [GeneratedRegex(@"(""ttl""\s*:\s*)9\d\d\b", RegexOptions.IgnoreCase)]
    private static partial Regex Remaining();

    [GeneratedRegex(@", \d+ [kM]?B, ((?:true|false), (?:true|false)), \d+, \d+, \d+, ")]
    private static partial Regex StatusLine();

    [GeneratedRegex(@"\| +\d+ [kM]?B \| +((?:true|false) \| +(?:true|false)) \| +\d+ \| +\d+ \| +\d+ \|")]
    private static partial Regex StatusRow();

    [GeneratedRegex(@"\d+(\.\d+)?(µs|ms|s)\b")]
    private static partial Regex Took();

    [GeneratedRegex(@"-?\b([0-9]{15,20}|[0-9a-f]{14,16})\b")]
    private static partial Regex Id();

    // A short id is filled up with blanks.
    [GeneratedRegex("Member +ID")]
    private static partial Regex MemberPadding();

    [GeneratedRegex(@"(?<=^[|+].*) {2,}", RegexOptions.Multiline)]
    private static partial Regex TableBlanks();

    [GeneratedRegex("[┌┬┐├┼┤└┴┘]")]
    private static partial Regex BoxCorner();

    [GeneratedRegex(@"\+-+")]
    private static partial Regex TableRule();

    // A number of protobuf that fills nine bytes or ten.
    [GeneratedRegex(@"[\x80-\xff]{8,9}[\x01-\x7f]")]
    private static partial Regex BinaryId();

    // In a header: cluster, member, perhaps the revision, then the term.
    [GeneratedRegex(@"(\x08<id>\x10<id>(?:\x18[\x80-\xff]*[\x00-\x7f])?\x20)[\x00-\x7f]")]
    private static partial Regex BinaryTerm();
}
