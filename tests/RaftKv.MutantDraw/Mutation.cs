using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace RaftKv.MutantDraw;

/// <summary>One mechanical change of the source.</summary>
/// <param name="Node">The expression or statement.</param>
/// <param name="Replacement">The new expression, or null to skip the statement.</param>
internal sealed record Mutation(SyntaxNode Node, string? Replacement)
{
    private static readonly Dictionary<string, string[]> Operators = new()
    {
        ["<"] = ["<=", ">="],
        ["<="] = ["<", ">"],
        [">"] = [">=", "<="],
        [">="] = [">", "<"],
        ["=="] = ["!="],
        ["!="] = ["=="],
        ["&&"] = ["||"],
        ["||"] = ["&&"],
        ["+"] = ["-"],
        ["-"] = ["+"],
    };

    public string File => Node.SyntaxTree.FilePath;

    public int Line => Node.GetLocation().GetLineSpan().StartLinePosition.Line + 1;

    public string Change => $"{OneLine(Node)}\t{Replacement ?? "(skipped)"}";

    /// <summary>Returns every possible mutation of a file.</summary>
    public static IEnumerable<Mutation> In(string file) =>
        from node in CSharpSyntaxTree.ParseText(System.IO.File.ReadAllText(file), path: file).GetRoot().DescendantNodes(node => !IsExempt(node))
        where node is ExpressionSyntax or ExpressionStatementSyntax && !IsExempt(node)
        from replacement in ReplacementsOf(node)
        where !node.DescendantNodes().Any(DefinesVariable)
        select new Mutation(node, replacement);

    /// <summary>Returns the text to put before and after the node, so that a switch chooses between the original and the mutation.</summary>
    public (string Before, string After) Guard(int id) =>
        Replacement is null ? ($"{{ if (!MutantSwitch.IsOn({id})) ", " }") : ($"(MutantSwitch.IsOn({id}) ? {Replacement} : ", ")");

    private static IEnumerable<string?> ReplacementsOf(SyntaxNode node) => node switch
    {
        BinaryExpressionSyntax binary when !(binary.IsKind(SyntaxKind.AddExpression) && MayBeText(binary)) =>
            Operators.GetValueOrDefault(binary.OperatorToken.Text, []).Select(other => $"({OneLine(binary.Left)}) {other} ({OneLine(binary.Right)})"),
        PrefixUnaryExpressionSyntax { OperatorToken.Text: "!" } negation => [OneLine(negation.Operand)],
        LiteralExpressionSyntax { Token.Value: bool value, Parent: not WhileStatementSyntax } => [value ? "false" : "true"],
        InvocationExpressionSyntax { Expression: MemberAccessExpressionSyntax { Name.Identifier.Text: "Min" or "Max" } method } call =>
            [$"{OneLine(method.Expression)}.{(method.Name.Identifier.Text == "Min" ? "Max" : "Min")}{OneLine(call.ArgumentList)}"],
        ExpressionSyntax when node.Parent is IfStatementSyntax || (node.Parent as ConditionalExpressionSyntax)?.Condition == node =>
            [$"!({OneLine(node)})"],
        ExpressionStatementSyntax statement when !AssignsLocal(statement.Expression) => Enumerable.Repeat<string?>(null, 1),
        _ => [],
    };

    // Constants cannot be switched at run time. Assertions and the texts of errors do not decide what correct code does.
    private static bool IsExempt(SyntaxNode node) => node switch
    {
        AttributeSyntax or ParameterSyntax or PatternSyntax or CaseSwitchLabelSyntax or EnumDeclarationSyntax or FieldDeclarationSyntax => true,
        ThrowStatementSyntax or ThrowExpressionSyntax or InterpolatedStringExpressionSyntax => true,
        LocalDeclarationStatementSyntax local => local.IsConst,
        MethodDeclarationSyntax method => method.Identifier.Text == "Audit",
        ExpressionStatementSyntax statement => statement.GetFirstToken().Text is "Invariant" or "ArgumentNullException",
        _ => false,
    };

    // The compiler would reject a variable that only one side of the switch assigns.
    private static bool DefinesVariable(SyntaxNode node) => node is SingleVariableDesignationSyntax or ArgumentSyntax { RefKindKeyword.Text: "out" };

    private static bool AssignsLocal(ExpressionSyntax expression) => expression is AssignmentExpressionSyntax { OperatorToken.Text: "=" } assignment
        && (assignment.Left is TupleExpressionSyntax tuple ? tuple.Arguments.Select(part => part.Expression) : [assignment.Left])
            .Any(target => target is IdentifierNameSyntax name && char.IsLower(name.Identifier.Text[0]));

    private static bool MayBeText(SyntaxNode sum) =>
        sum.ToString().Contains('"', StringComparison.Ordinal) || sum.GetLastToken().Text.EndsWith("Suffix", StringComparison.Ordinal);

    private static string OneLine(SyntaxNode node) =>
        string.Concat(node.DescendantTokens().Select(token => token.HasTrailingTrivia ? token.Text + " " : token.Text)).TrimEnd();
}
